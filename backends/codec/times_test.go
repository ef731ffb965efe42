package codec_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

// oldBerlin is the zone that Berlin had until 1893.
var oldBerlin = time.FixedZone("LMT", 53*60+28)

type (
	// timestamptz marshals itself as the type of that name in pgx does.
	timestamptz struct {
		Time  time.Time
		Valid bool
	}

	// moment is defined as a time, and deadline embeds a pointer to one.
	moment   time.Time
	deadline struct{ *time.Time }

	// birthday writes only its date.
	birthday struct{ Time time.Time }

	// boxedTimes does not write what its ForJSON returns.
	boxedTimes struct{ times map[string]time.Time }
)

func (t timestamptz) MarshalJSON() ([]byte, error) {
	return json.Marshal(t.Time.Format(time.RFC3339Nano))
}
func (t *timestamptz) UnmarshalJSON(text []byte) error { return t.Time.UnmarshalJSON(text) }

func (m *moment) MarshalJSON() ([]byte, error)    { return time.Time(*m).MarshalJSON() }
func (m *moment) UnmarshalJSON(text []byte) error { return (*time.Time)(m).UnmarshalJSON(text) }

func (d *deadline) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &d.Time) }

func (b birthday) MarshalText() ([]byte, error) { return []byte(b.Time.Format(time.DateOnly)), nil }

func (b *birthday) UnmarshalText(text []byte) (err error) {
	b.Time, err = time.Parse(time.DateOnly, string(text))
	return err
}

func (b boxedTimes) ForJSON() any { return b.times }
func (b boxedTimes) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"box": b.times})
}
func (b *boxedTimes) UnmarshalJSON([]byte) error { return nil }

type (
	// timeline has a time in every position.
	timeline struct {
		audited
		*Reviewed
		Field    time.Time `json:"a<b"`
		Omitted  time.Time `json:",omitzero"`
		Pointer  **time.Time
		List     []time.Time
		Array    [2]time.Time
		Values   map[string]time.Time
		Numbered map[int][]sql.NullTime
		Keys     map[time.Time]time.Time
		Wrapped  map[wrappedTime]wrappedTime
		Any      any
		Column   timestamptz
		Moment   moment
		Deadline deadline
		Recent   fold.Recent[string, sql.Null[time.Time]]
		Raw      json.RawMessage
		Next     *timeline
	}
	audited     struct{ Created time.Time }
	Reviewed    struct{ Checked time.Time }
	wrappedTime struct{ time.Time }
)

func timelineOf(a, b time.Time) timeline {
	return timeline{
		audited:  audited{a},
		Reviewed: &Reviewed{b},
		Field:    a,
		Omitted:  b,
		Pointer:  new(&a),
		List:     []time.Time{a, b, a},
		Array:    [2]time.Time{b, a},
		Values:   map[string]time.Time{`"<,]`: a, "": b, `\`: a, "A": b},
		Numbered: map[int][]sql.NullTime{10: {{Time: a, Valid: true}}, 9: {}, 8: nil},
		Keys:     map[time.Time]time.Time{a: b, b: a},
		Wrapped:  map[wrappedTime]wrappedTime{{a}: {b}, {b}: {a}},
		Any:      []any{a, nil, map[string]any{"b": &b}, audited{a}},
		Column:   timestamptz{a, true},
		Moment:   moment(b),
		Deadline: deadline{&a},
		Recent:   fold.Recent[string, sql.Null[time.Time]]{}.Add("a", sql.Null[time.Time]{V: a}, 5),
		Raw:      json.RawMessage(`{ "a": [ "}" ] }`),
		Next:     &timeline{Field: b, Deadline: deadline{&b}},
	}
}

// drawTime returns a time, and the one whose JSON the codec must write for it.
func drawTime(t *rapid.T, instant time.Time) (drawn, written time.Time) {
	minutes := rapid.IntRange(-14*60, 14*60).Draw(t, "minutes")
	seconds := rapid.SampledFrom([]int{0, 1, 28, -59}).Draw(t, "seconds")

	drawn = instant.In(time.FixedZone("", 60*minutes+seconds))
	if seconds == 0 {
		return drawn, drawn
	}
	return drawn, instant
}

func TestJSONWritesATimeInUTCOnlyIfItsOffsetHasSeconds(t *testing.T) {
	t.Parallel()

	c := codec.JSON[timeline]()
	rapid.Check(t, func(t *rapid.T) {
		a, wantA := drawTime(t, time.Time{})
		b, wantB := drawTime(t, time.Unix(rapid.Int64Range(-5e9, 5e9).Draw(t, "unix"), 500).UTC())
		value := timelineOf(a, b)
		before := assert.Value(json.Marshal(&value))

		stored, err := c.Encode(value)
		assert.Must(t, err)
		assert.Equal(t, string(stored), string(assert.Value(json.Marshal(new(timelineOf(wantA, wantB))))))

		decoded := assert.Value(c.Decode(stored))
		assert.Equal(t, decoded.Field.IsZero(), true)
		assert.Equal(t, decoded.List[1].Equal(b), true)

		// The caller's value is as it was.
		assert.Equal(t, string(assert.Value(json.Marshal(&value))), string(before))
	})
}

func storedText[T any](v T) string {
	stored, err := codec.JSON[T]().Encode(v)
	if err != nil {
		return err.Error()
	}
	return string(stored)
}

func TestJSONFindsATimeInATypeThatHasNoOther(t *testing.T) {
	t.Parallel()

	zero := time.Time{}.In(oldBerlin)
	for _, stored := range []string{
		storedText(zero),
		storedText[any](zero),
		storedText(timestamptz{zero, true}),
		storedText(map[time.Time]int{zero: 1}),
		storedText(fold.Recent[time.Time, int]{}.Add(zero, 1, 5)),
	} {
		assert.Contains(t, stored, `"0001-01-01T00:00:00Z"`)
	}
}

// Older releases have stored the zero time with an offset, so a state may have that text for another instant.
func TestJSONKeepsOtherValuesWithTheTextOfARewrittenTime(t *testing.T) {
	t.Parallel()

	const text = `"0001-01-01T00:53:28+00:53"`
	older := assert.Value(codec.JSON[time.Time]().Decode([]byte(text)))

	stored := storedText([]any{older, time.Time{}.In(oldBerlin), strings.Trim(text, `"`)})
	assert.Equal(t, stored, `[`+text+`,"0001-01-01T00:00:00Z",`+text+`]`)
}

func TestJSONKeepsTheDateThatAMethodWrites(t *testing.T) {
	t.Parallel()

	born := birthday{time.Date(1880, 3, 4, 0, 0, 0, 0, oldBerlin)}
	assert.Equal(t, storedText(map[string]birthday{"+01:00": born}), `{"+01:00":"1880-03-04"}`)

	type dated struct{ Born birthday }
	assert.Equal(t, storedText(annotated[dated]{dated{born}}), `["+01:00",{"Born":"1880-03-04"}]`)
}

// annotated writes an offset beside its value.
type annotated[T any] struct{ Value T }

func (a annotated[T]) MarshalJSON() ([]byte, error) { return json.Marshal([]any{"+01:00", a.Value}) }
func (a *annotated[T]) UnmarshalJSON([]byte) error  { return nil }

func TestJSONRefusesATimeThatItCannotRewrite(t *testing.T) {
	t.Parallel()

	zero := time.Time{}.In(oldBerlin)
	tests := map[string]string{
		"two keys for one instant": storedText(map[time.Time]int{zero: 1, {}: 2}),
		"the year -1 in UTC":       storedText(time.Date(0, 1, 1, 0, 0, 0, 0, oldBerlin)),
		"a ForJSON that is wrong":  storedText(boxedTimes{map[string]time.Time{"a": zero}}),
	}
	for name, got := range tests {
		t.Run(name, func(t *testing.T) { assert.Contains(t, got, "convert that time to UTC") })
	}
}

func BenchmarkJSONWithTimes(b *testing.B) {
	type entry struct {
		ID    string
		Cents int
		At    time.Time
	}

	for _, zone := range []*time.Location{time.UTC, time.FixedZone("CET", 3600), oldBerlin} {
		entries := make([]entry, 1000)
		for i := range entries {
			entries[i] = entry{fmt.Sprint("entry", i), i, time.Unix(1e9, 0).In(zone)}
		}

		c := codec.JSON[[]entry]()
		b.Run(zone.String(), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				assert.Value(c.Encode(entries))
			}
		})
	}
}
