package codec_test

import (
	"encoding/json"
	"math"
	"math/big"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

type (
	entry  struct{ ID string }
	number struct{ F float64 }

	// guarded has methods for both directions.
	guarded struct {
		sync.Mutex
		entries []string
	}
	// color has methods with a pointer receiver.
	color int
	// written has only a method that writes it.
	written int
	// read has only a method that reads it. It is written as the int that it is.
	read int

	tree struct {
		Children []tree
		ByName   map[string]tree
		Parent   *tree
	}
	base   struct{ ID string }
	inner  struct{ Note string }
	Public struct{ Note string }
	List   []entry
	Count  int
	Colors struct{ C color }

	// span has methods for both directions, and fields with such methods.
	span struct{ From, To time.Time }
	// boxed says what it hands to encoding/json.
	boxed struct{ C color }
)

func (s span) MarshalText() ([]byte, error) { return []byte(s.From.Format(time.RFC3339)), nil }
func (s *span) UnmarshalText(text []byte) (err error) {
	s.From, err = time.Parse(time.RFC3339, string(text))
	return err
}

func (b boxed) ForJSON() any                 { return struct{ C color }(b) }
func (b boxed) MarshalJSON() ([]byte, error) { return json.Marshal(b.ForJSON()) }
func (b *boxed) UnmarshalJSON(stored []byte) error {
	return json.Unmarshal(stored, (*struct{ C color })(b))
}

func (g *guarded) MarshalJSON() ([]byte, error)      { return json.Marshal(g.entries) }
func (g *guarded) UnmarshalJSON(stored []byte) error { return json.Unmarshal(stored, &g.entries) }

func (c *color) MarshalText() ([]byte, error)    { return []byte(strings.Repeat("x", int(*c))), nil }
func (c *color) UnmarshalText(text []byte) error { *c = color(len(text)); return nil }

func (written) MarshalText() ([]byte, error)    { return []byte("w"), nil }
func (r *read) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*int)(r)) }

// brings returns a test that v is decoded as it was.
func brings[T any](v T) func(t *testing.T) {
	return func(t *testing.T) {
		t.Parallel()
		c := codec.JSON[T]()
		stored, err := c.Encode(v)
		assert.Must(t, err)
		if back, err := c.Decode(stored); err != nil || !reflect.DeepEqual(back, v) {
			t.Errorf("got %+v, %v by way of %s, want %+v", back, err, stored, v)
		}
	}
}

func TestLosslessEncoding_JSONCodecTakes(t *testing.T) {
	t.Parallel()
	count := Count(7)
	hundred := *new(big.Int).Exp(big.NewInt(7), big.NewInt(100), nil)
	tests := map[string]func(*testing.T){
		"a string":                         brings("a\x00\ufffd\\ufffd<>"),
		"bytes":                            brings([]byte("\xff")),
		"a slice":                          brings([]entry{{"a"}}),
		"a time":                           brings(struct{ At time.Time }{time.Unix(7, 0).UTC()}),
		"a large number":                   brings(struct{ N big.Int }{hundred}),
		"a pointer to one":                 brings(struct{ N *big.Int }{&hundred}),
		"numbers in a slice":               brings([]big.Int{hundred}),
		"a mutex behind a marshaler":       brings(&guarded{entries: []string{"a"}}),
		"a marshaler of a pointer":         brings(struct{ C [1]color }{[1]color{3}}),
		"one that only reads itself":       brings(struct{ R read }{7}),
		"a raw message with a replacement": brings(json.RawMessage(`{"a":"\ufffd"}`)),
		"keys of a map that have a text":   brings(map[time.Time]int{time.Unix(7, 0).UTC(): 1}),
		"a type that holds itself":         brings(tree{ByName: map[string]tree{"a": {Parent: &tree{}}}}),
		"an embedded struct":               brings(struct{ base }{base{"a"}}),
		"an embedded pointer":              brings(struct{ *Public }{&Public{"a"}}),
		"an embedded slice":                brings(struct{ List }{List{{"a"}}}),
		"an embedded pointer to a number":  brings(struct{ *Count }{&count}),
		"a marshaler in an embedded one":   brings(struct{ Colors }{Colors{3}}),
		"likewise by a pointer, in a map":  brings(map[string]struct{ *Colors }{"a": {&Colors{3}}}),
		"a marshaler of a value, in a map": brings(map[string]time.Time{"a": time.Unix(7, 0).UTC()}),
		"marshalers in a marshaler":        brings(span{From: time.Unix(7, 0).UTC()}),
		"numbers as keys":                  brings(map[int]map[uintptr]string{-1: {1: "a"}}),
		"a time that is embedded alone":    brings(struct{ time.Time }{time.Unix(7, 0).UTC()}),
		"what is left out on purpose": brings(struct {
			cache int `json:"-"`
			N     int
		}{N: 1}),
		"the last inputs":            brings(struct{ Recent fold.Recent[string, entry] }{fold.Recent[string, entry]{}.Add("a", entry{"b"}, 9)}),
		"anything, as it is decoded": brings(map[string]any{"a": 1.5, "b": []any{"c", nil, true}, "d": map[string]any{}}),
		"an embedded struct with a name of its own": brings(struct {
			Public `json:"public"`
			Note   string
		}{Public{"a"}, "b"}),
		"one name, of which one has a tag": brings(struct {
			A, B string `json:",omitempty"`
		}{"a", "b"}),
	}
	for name, test := range tests {
		t.Run(name, test)
	}
}

func TestLosslessEncoding_JSONCodecRefusesTypes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		make func()
		want string // The field, in the message.
	}{
		{func() { codec.JSON[struct{ entries []entry }]() }, ".entries is unexported"},
		{func() { codec.JSON[map[string][]*struct{ Deep struct{ x int } }]() }, ".Deep.x is unexported"},
		{func() { codec.JSON[struct{ Mu sync.Mutex }]() }, ".Mu."},
		{func() { codec.JSON[struct{ U url.URL }]() }, ".U.User.username is unexported"},
		// The method is of the pointer, which a value in a map has not.
		{func() { codec.JSON[map[string]big.Int]() }, "without its methods"},
		{func() { codec.JSON[map[string]color]() }, "without its methods"},
		{func() { codec.JSON[boxed]() }, ".C is a codec_test.color, which encoding/json would write without its methods"},
		{func() { codec.JSON[[2]struct{ x int }]() }, ".x is unexported"},
		{func() { codec.JSON[struct{ M json.Marshaler }]() }, ".M is a json.Marshaler, an interface"},
		{func() {
			codec.JSON[struct {
				big.Int
				Name string
			}]()
		}, "embeds big.Int"},
		{func() { codec.JSON[struct{ C written }]() }, "does not unmarshal itself"},
		{func() {
			codec.JSON[struct {
				time.Time
				Name string
			}]()
		}, "embeds time.Time"},
		{func() {
			codec.JSON[struct {
				time.Time
				big.Int
			}]()
		}, ".Time.wall is unexported"},
		{func() {
			codec.JSON[struct {
				base
				ID int
			}]()
		}, `.base.ID are both "ID"`},
		{func() {
			codec.JSON[struct {
				*Public
				Note int
			}]()
		}, `.Public.Note are both "Note"`},
		{func() { codec.JSON[struct{ *inner }]() }, ".inner is unexported"},
		{func() { codec.JSON[struct{ E error }]() }, ".E is a error, an interface"},
		{func() { codec.JSON[struct{ F func() }]() }, ".F is a func()"},
		{func() {
			codec.JSON[struct {
				R fold.Recent[string, struct{ left int }]
			}]()
		}, ".R.Outputs.left is unexported"},
		{func() { codec.JSON[chan int]() }, "chan int is a chan int"},
		{func() { codec.JSON[map[[1]string]int]() }, "keys of type [1]string"},
		{func() { codec.JSON[map[bool]int]() }, "keys of type bool"},
		{func() { codec.JSON[map[encoded]int]() }, "keys of type codec_test.encoded"},
		{func() { codec.JSON[map[decoded]int]() }, "keys of type codec_test.decoded"},
	}
	for _, tt := range tests {
		if got := refused(tt.make); !strings.Contains(got, tt.want) || !strings.HasPrefix(got, "codec: JSON: ") {
			t.Errorf("got panic %q, want one with %q", got, tt.want)
		}
	}
}

func encodes[T any](v T) error {
	_, err := codec.JSON[T]().Encode(v)
	return err
}

func TestLosslessEncoding_JSONCodecRefusesValues(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		err  error
		want string
	}{
		{"bytes that are no text", encodes(entry{"caf\xe9"}), "a codec_test.entry: text in it is not UTF-8"},
		{"likewise in the key of a map", encodes(map[string]int{"\xff": 1}), "not UTF-8"},
		{"likewise behind a backslash", encodes(`\` + "\xff"), "not UTF-8"},
		{"likewise behind the text of the escape", encodes(`\ufffd` + "\xff"), "not UTF-8"},
		{"NaN", encodes(number{math.NaN()}), "a codec_test.number: json: unsupported value: NaN"},
		{"an infinity", encodes([]float32{float32(math.Inf(1))}), "Inf"},
		{"an unexported field in an interface", encodes(map[string]any{"a": []any{struct{ x int }{1}}}), "x is unexported"},
		{"an unexported field in an output", encodes(fold.Recent[int, any]{}.Add(1, struct{ x int }{1}, 9)), ".Outputs.x is unexported"},
		{"an output that is no text", encodes(fold.Recent[int, string]{}.Add(1, "\xff", 9)), "not UTF-8"},
		{"a marshaler in an interface without its address", encodes[any](*big.NewInt(7)), "without its methods"},
	}
	for _, tt := range tests {
		if tt.err == nil || !strings.Contains(tt.err.Error(), tt.want) {
			t.Errorf("%s: got %v, want an error with %q", tt.name, tt.err, tt.want)
		}
	}
}

// What an any holds is read back as encoding/json decodes it, which may be as another type.
func TestLosslessEncoding_JSONCodecTakesWhatAnAnyHolds(t *testing.T) {
	t.Parallel()
	for _, v := range []any{uint64(math.MaxUint32), time.Unix(7, 0)} {
		if err := encodes(v); err != nil {
			t.Errorf("%v: got %v", v, err)
		}
	}
}

// Any text is either decoded with the same bytes, or refused.
func TestLosslessEncoding_JSONCodecOfAnyBytes(t *testing.T) {
	t.Parallel()
	c := codec.JSON[[]string]()
	pieces := rapid.SliceOf(rapid.SampledFrom([]string{"a", `\`, "\xff", `\ufffd`, "\ufffd", "ufffd", `"`, "\xe9"}))
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(pieces.Draw(t, "text"), "")
		stored, err := c.Encode([]string{text})
		if valid := strings.ToValidUTF8(text, "") == text; valid != (err == nil) {
			t.Fatalf("%q: got %v", text, err)
		} else if !valid {
			return
		}
		if back, err := c.Decode(stored); err != nil || back[0] != text {
			t.Fatalf("%q came back as %q, %v", text, back, err)
		}
	})
}

// Law LosslessEncoding: encoding/json writes deeper values than it reads.
func TestJSONRefusesDeepAndCyclicValues(t *testing.T) {
	t.Parallel()
	nested := func(depth int) []json.RawMessage {
		return []json.RawMessage{[]byte(strings.Repeat("[", depth-1) + strings.Repeat("]", depth-1))}
	}
	c := codec.Checked(codec.JSON[[]json.RawMessage]())
	assert.NoError(t, assert.Err(c.Encode(nested(10_000))))
	cycle := map[string]any{}
	cycle["self"] = cycle
	_, deepErr := c.Encode(nested(10_001))
	_, cycleErr := codec.JSON[map[string]any]().Encode(cycle)
	for _, err := range []error{deepErr, cycleErr} {
		if err == nil || !strings.Contains(err.Error(), "nested too deeply") {
			t.Errorf("got %v, want an error about nesting", err)
		}
	}
}
