package service_test

import (
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

// twin is another variant with the JSON of a [change].
type twin change

// shout is a variant that JSON changes, and whose decoding panics for the text "panic".
type shout string

func (s shout) MarshalText() ([]byte, error) { return []byte(s), nil }

func (s *shout) UnmarshalText(text []byte) error {
	if string(text) == "panic" {
		panic("no shout")
	}
	*s = shout(strings.ToUpper(string(text)))
	return nil
}

// withVariants makes the commands and the events interfaces. Decide accepts any command but a [change] as its own event.
func withVariants(d *service.Definition) {
	variants := map[string]any{
		"change": change{}, "twin": twin{}, "shout": shout(""), "phase": phase(0), "list": []int{}, "holder": holder{},
	}
	d.CommandType, d.CommandVariants = reflect.TypeFor[any](), variants
	d.EventType, d.EventVariants = reflect.TypeFor[any](), variants

	d.Decide = func(state, command any) ([]any, error) {
		if _, ok := command.(change); ok {
			return decide(state, command)
		}
		return []any{command}, nil
	}
	d.Evolve = func(state, event any) any {
		switch event := event.(type) {
		case change:
			return evolve(state, event)
		case shout:
			return evolve(state, change{Note: string(event)})
		}
		return state
	}
}

func variantsModel(t *testing.T) *service.Model {
	definition := accounts()
	withVariants(&definition)

	m, err := service.NewModel(definition)
	assert.Must(t, err)
	return m
}

func TestAValueIsStoredWithItsNameAndDecodedAsAReaderWouldSeeIt(t *testing.T) {
	variants := variantsModel(t).Events

	for _, test := range []struct {
		value, decoded any
		stored         envelope.Value
	}{
		{change{Add: 1}, change{Add: 1}, envelope.Value{Type: "change", Data: `{"Add":1}`}},
		{twin{Add: 1}, twin{Add: 1}, envelope.Value{Type: "twin", Data: `{"Add":1}`}},
		{shout("hi"), shout("HI"), envelope.Value{Type: "shout", Data: `"hi"`}},
		{holder{1}, holder{1.0}, envelope.Value{Type: "holder", Data: `{"Value":1}`}},
	} {
		encoded, err := variants.Encode(test.value)
		assert.Must(t, err)
		assert.Equal(t, encoded.Equal(test.stored), true)

		for _, value := range []envelope.Value{encoded, test.stored} {
			decoded, err := variants.Decode(value)
			assert.Must(t, err)
			assert.Equal(t, decoded, test.decoded)
		}
	}
}

func TestOnlyValuesWithoutMutableMemoryAreShared(t *testing.T) {
	variants := variantsModel(t).Events

	for _, test := range []struct{ value, shared any }{
		{change{Add: 1}, change{Add: 1}},
		{shout("hi"), shout("HI")},
		{[]int{1}, nil},
		{phase(2), nil},
	} {
		encoded, err := variants.Encode(test.value)
		assert.Must(t, err)
		assert.DeepEqual(t, encoded.Decoded, test.shared)
	}
}

func TestValuesThatCannotBeEncodedOrDecoded(t *testing.T) {
	variants := variantsModel(t).Commands

	cycle := map[string]any{}
	cycle["self"] = cycle
	for _, value := range []any{nil, 1, &change{}, phase(3), holder{math.NaN()}, holder{cycle}} {
		assert.ErrorIs(t, assert.Err(variants.Encode(value)), service.ErrInvalid)
	}

	for _, stored := range []envelope.Value{{Type: "gone", Data: "1"}, {Type: "change", Data: "1"}} {
		assert.ErrorIs(t, assert.Err(variants.Decode(stored)), backends.ErrUndecodable)
		assert.DeepEqual[any](t, variants.DecodeOrRaw(stored), json.RawMessage("1"))
	}

	assert.DeepEqual[any](t, variants.DecodeOrRaw(envelope.Value{Type: "shout", Data: `"panic"`}), json.RawMessage(`"panic"`))
	assert.DeepEqual[any](t, variants.DecodeOrRaw(envelope.Value{Type: "list", Data: "[1]"}), []int{1})
	assert.DeepEqual(t, variants.DecodeOrRaw(envelope.Value{}), nil)
}

// nested returns a [holder] whose JSON has depth levels.
func nested(depth int) holder {
	var value any
	for range depth - 1 {
		value = []any{value}
	}
	return holder{value}
}

func TestCommandsAndEventsHaveTheirOwnLimitsOnDepth(t *testing.T) {
	m := variantsModel(t)

	for depth, variants := range map[int]service.Variants{envelope.MaxCommandDepth: m.Commands, envelope.MaxEventDepth: m.Events} {
		assert.NoError(t, assert.Err(variants.Encode(nested(depth))))
		assert.ErrorContains(t, assert.Err(variants.Encode(nested(depth+1))), "levels deep")
	}
}

// probe counts how often it is encoded.
type probe struct{ encodings *int }

func (p probe) MarshalJSON() ([]byte, error) {
	*p.encodings++
	return []byte("0"), nil
}

func (*probe) UnmarshalJSON([]byte) error { return nil }

// chain is a recursive type without interfaces. The codec checks the depth of such a value only after encoding it.
type chain struct {
	Probe probe
	Next  *chain
}

func TestAValueThatIsFarTooDeepIsRefusedBeforeItIsEncoded(t *testing.T) {
	definition := accounts()
	definition.CommandType = reflect.TypeFor[chain]()
	m, err := service.NewModel(definition)
	assert.Must(t, err)

	encodings := 0
	command := chain{Probe: probe{&encodings}}
	for range jsonvalue.MaxDepth + 1 {
		command = chain{Probe: probe{&encodings}, Next: new(command)}
	}

	_, err = m.Commands.Encode(command)
	assert.ErrorIs(t, err, service.ErrInvalid)
	assert.ErrorIs(t, err, jsonvalue.ErrTooDeep)
	assert.Equal(t, encodings, 0)
}

func TestAMessageMustBeReadableAtItsDelivery(t *testing.T) {
	for name, invalid := range map[string]service.Message{
		"an undecodable command":      {To: "b", Command: phase(2)},
		"an undecodable compensation": {To: "b", Command: change{}, IfRejected: []any{phase(2)}},
		"a deep command":              {To: "b", Command: nested(envelope.MaxMessageDepth + 1)},
		"a deep compensation":         {To: "b", Command: change{}, IfRejected: []any{nested(envelope.MaxCompensationDepth + 1)}},
	} {
		runCase(t, name, func(db *database) {
			b := db.open(withVariants, func(d *service.Definition) {
				d.Messages = func(key string, _ any) []service.Message {
					return map[string][]service.Message{"a": {invalid}}[key]
				}
			})

			assert.ErrorIs(db, assert.Err(b.submit("a", "1", change{Add: 1})), service.ErrInvalid)
		})
	}
}

func TestDecideAndEvolveGetValuesAsTheyAreStored(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withVariants, func(d *service.Definition) {
			d.Decide = func(_, command any) ([]any, error) {
				if text, ok := command.(shout); ok {
					return []any{change{Note: string(text)}, shout("event")}, nil
				}
				return []any{phase(2)}, nil
			}
		})

		b.apply("a", shout("command"))
		assert.EqualSlices(db, b.account("a").Notes, []string{"COMMAND", "EVENT"})
		assert.EqualSlices(db, b.Model().EventNames(db.lastRow("a").Entry), []string{"change", "shout"})

		assert.ErrorContains(db, assert.Err(b.submit("a", "1", phase(2))), "invalid request: command")
		assert.ErrorContains(db, assert.Err(b.submit("a", "1", change{})), "invalid request: event")
	})
}

func TestADuplicateIsComparedAsThisBuildSeesIt(t *testing.T) {
	for name, test := range map[string]struct {
		stored envelope.Value
		want   error
	}{
		"a field that is gone": {envelope.Value{Type: "change", Data: `{"Gone":2,"Add":1}`}, nil},
		"another value":        {envelope.Value{Type: "change", Data: `{"Gone":2,"Add":2}`}, service.ErrMismatch},
		"another field type":   {envelope.Value{Type: "change", Data: `{"Add":1,"Note":2}`}, service.ErrMismatch},
		"another variant":      {envelope.Value{Type: "twin", Data: `{"Add":1}`}, service.ErrMismatch},
	} {
		runCase(t, name, func(db *database) {
			var empty envelope.Log
			next := empty.Append("1", &envelope.Entry{Command: test.stored}, envelope.Head{State: "{}"})
			assert.Must(db, assert.Err(db.logs(bankName).Commit(db.Context(), "a", empty, next)))

			assert.ErrorIs(db, assert.Err(db.open(withVariants).submit("a", "1", change{Add: 1})), test.want)
		})
	}
}

func TestEventsOfReportsTrimmedAndUndecodableEntries(t *testing.T) {
	m := variantsModel(t)
	row := envelope.Row{Pos: 3}
	assert.ErrorIs(t, assert.Err(service.EventsOf[any](m, "a", row)), service.ErrTrimmed)

	row.Entry = &envelope.Entry{Events: []envelope.Value{{Type: "gone", Data: "1"}}}
	_, err := service.EventsOf[any](m, "a", row)
	assert.ErrorIs(t, err, backends.ErrUndecodable)
	assert.ErrorContains(t, err, `entry 3 of "a"`)
}

func TestEventsHaveNamesOnlyIfThereAreVariants(t *testing.T) {
	plain, err := service.NewModel(accounts())
	assert.Must(t, err)

	assert.DeepEqual(t, plain.EventNames(&envelope.Entry{Events: []envelope.Value{added(1)}}), []string(nil))
	assert.DeepEqual(t, variantsModel(t).EventNames(&envelope.Entry{}), []string(nil))
}
