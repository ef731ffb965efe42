package sim

import (
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/codec"
)

// page is a body of lines, each with marks, which a step adds.
type page struct{ lines []line }

type line struct {
	ID    string
	N     int
	marks []int
}

func (l line) ident() string { return l.ID }

func (p page) ids() (ids []string) {
	for _, l := range p.lines {
		ids = append(ids, l.ID)
	}
	return ids
}

// write is a step without a fault.
func write(p page, l line) (page, int, bool) {
	if at := slices.Index(p.ids(), l.ID); at >= 0 {
		return p, at, false
	}
	return page{append(slices.Clip(p.lines), l)}, len(p.lines), true
}

// is2000 is 1 where it is the year 2000, as in a bubble.
func is2000() int {
	if time.Now().UTC().Year() == 2000 {
		return 1
	}
	return 0
}

type pageKit = StepKit[line, string, page, int]

// rowsAs yields a row for each line, with the identity that of returns.
func rowsAs(of func(p page, l line) (string, int)) func(page) iter.Seq2[string, any] {
	return func(p page) iter.Seq2[string, any] {
		return func(yield func(string, any) bool) {
			for _, l := range p.lines {
				if !yield(of(p, l)) {
					return
				}
			}
		}
	}
}

// TestStepLaws has a fault of each function of a user, and what is said about it.
func TestStepLaws(t *testing.T) {
	t.Parallel()
	inputs := []line{{ID: "a", N: 1}, {ID: "b", N: 2}, {ID: "c", N: 4}, {ID: "a", N: 1}, {ID: "b", N: 3}}
	// The step with a change of what it returns for a new line.
	after := func(change func(before page, next *page, place *int, changed *bool)) func(page, line) (page, int, bool) {
		return func(p page, l line) (page, int, bool) {
			next, place, changed := write(p, l)
			if changed {
				change(p, &next, &place, &changed)
			}
			return next, place, changed
		}
	}
	forgetting := after(func(_ page, next *page, place *int, _ *bool) { next.lines, *place = next.lines[len(next.lines)-1:], 0 })
	replays := func(p page, l line) (page, int, bool) {
		next, place, changed := write(p, l)
		if !changed {
			place = -1
		}
		return next, place, changed
	}
	no := errors.New("no")
	tests := []struct {
		name  string
		spoil func(*pageKit)
		want  string
	}{
		{"sound", func(*pageKit) {}, ""},
		{"a step with a clock", func(k *pageKit) {
			k.step = after(func(_ page, _ *page, place *int, _ *bool) { *place = is2000() })
		}, "a step depends on its record and input alone: a step with {ID:\"a\" N:1 marks:[]} returned ({lines:[{ID:\"a\" N:1 marks:[]}]}, 0, true), and when the same inputs were folded again ({lines:[{ID:\"a\" N:1 marks:[]}]}, 1, true)"},
		{"a change that is denied", func(k *pageKit) {
			k.step = after(func(before page, _ *page, _ *int, changed *bool) { *changed = len(before.lines) == 0 })
		}, "a step that says unchanged has changed nothing: a step with {ID:\"b\" N:2 marks:[]} was given {lines:[{ID:\"a\" N:1 marks:[]}]} and returned ({lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]}]}, 1, false)"},
		{"a step that changes its record", func(k *pageKit) {
			k.step = after(func(before page, _ *page, _ *int, _ *bool) {
				if len(before.lines) > 0 {
					before.lines[0].N = 9
				}
			})
		}, "a step changes no record in place: a step with {ID:\"b\" N:2 marks:[]} changed the record that it was given from {lines:[{ID:\"a\" N:1 marks:[]}]} to {lines:[{ID:\"a\" N:9 marks:[]}]}"},
		{"an append in place", func(k *pageKit) {
			k.step = func(p page, l line) (page, int, bool) {
				if at := slices.Index(p.ids(), l.ID); at >= 0 {
					return p, at, false
				}
				return page{append(p.lines, l)}, len(p.lines), true
			}
		}, "a step changes no record in place: a step with {ID:\"b\" N:2 marks:[]} from {lines:[{ID:\"a\" N:1 marks:[]}]} made {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]}]}, and another one from there, with {ID:\"c\" N:4 marks:[]}, made that {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"c\" N:4 marks:[]}]}"},
		{"an append in place, deep inside", func(k *pageKit) {
			k.step = func(p page, l line) (page, int, bool) {
				next, place, changed := write(p, l)
				if changed && place == 0 {
					next.lines[0].marks = []int{0}
				} else if changed {
					next.lines[0].marks = append(next.lines[0].marks, l.N)
				}
				return next, place, changed
			}
		}, "a step changes no record in place: a step with {ID:\"b\" N:2 marks:[]} from {lines:[{ID:\"a\" N:1 marks:[0]}]} made {lines:[{ID:\"a\" N:1 marks:[0 2]} {ID:\"b\" N:2 marks:[]}]}, and another one from there, with {ID:\"c\" N:4 marks:[]}, made that {lines:[{ID:\"a\" N:1 marks:[0 4]} {ID:\"b\" N:2 marks:[]}]}"},
		{"a replay that is applied", func(k *pageKit) {
			k.step = func(p page, l line) (page, int, bool) {
				if slices.ContainsFunc(p.lines, func(o line) bool { return o.ID == l.ID && o.N == l.N }) {
					return p, 0, false
				}
				return page{append(slices.Clip(p.lines), l)}, len(p.lines), true
			}
		}, "a step finds what the record already holds: the record {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]}]} holds the identity of {ID:\"b\" N:3 marks:[]}, and a step with it made {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]} {ID:\"b\" N:3 marks:[]}]}"},
		{"a step that does not keep its input", func(k *pageKit) {
			k.step = after(func(before page, next *page, _ *int, _ *bool) { next.lines = before.lines })
		}, "an applied entry stays in the record: after a step with {ID:\"a\" N:1 marks:[]} the record holds [], but not \"a\""},
		{"a step that forgets", func(k *pageKit) { k.step = forgetting }, "an applied entry stays in the record: after a step with {ID:\"b\" N:2 marks:[]} the record holds [\"b\"], but not \"a\""},
		{"a step that forgets more than it may", func(k *pageKit) {
			k.step, k.Forgets = forgetting, func(_ page, id string) bool { return id == "a" }
		}, "an applied entry stays in the record: after a step with {ID:\"c\" N:4 marks:[]} the record holds [\"c\"], but not \"b\""},
		{"a step that may forget", func(k *pageKit) { k.step, k.Forgets = forgetting, func(page, string) bool { return true } }, ""},
		{"another output for a replay", func(k *pageKit) { k.step = replays }, "a replay has the output of its entry: the output for {ID:\"a\" N:1 marks:[]} was 0, and that for its replay -1"},
		{"another output for a replay, which means the same", func(k *pageKit) {
			k.step, k.SameOutput = replays, func(_, again int) bool { return again == -1 }
		}, ""},
		{"a body that cannot be encoded", func(k *pageKit) { k.Codec.Encode = func(page) ([]byte, error) { return nil, no } }, "a body is read back as it was stored: {lines:[{ID:\"a\" N:1 marks:[]}]} cannot be stored: no"},
		{"a body that cannot be decoded", func(k *pageKit) { k.Codec.Decode = func([]byte) (page, error) { return page{}, no } }, "a body is read back as it was stored: {lines:[{ID:\"a\" N:1 marks:[]}]} was stored as \"a\", which cannot be read: no"},
		{"a body that is stored in part", func(k *pageKit) {
			k.Codec.Decode = func(text []byte) (page, error) { return page{[]line{{ID: string(text[:1])}}}, nil }
		}, "a body is read back as it was stored: sim.page{lines:[]sim.line{sim.line{ID:\"a\", N:1, marks:[]int(nil)}}} was stored as \"a\", and read back as sim.page{lines:[]sim.line{sim.line{ID:\"a\", N:0, marks:[]int(nil)}}}"},
		{"a view with a clock", func(k *pageKit) { k.View = func(page) any { return is2000() } }, "a view depends on its record alone: the view of {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]} {ID:\"c\" N:4 marks:[]}]} was 0, and made again 1"},
		{"a view that changes its record", func(k *pageKit) { k.View = func(p page) any { p.lines[0].N = 7; return 0 } }, "a view depends on its record alone: making the view changed the record from {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]} {ID:\"c\" N:4 marks:[]}]} to {lines:[{ID:\"a\" N:7 marks:[]} {ID:\"b\" N:2 marks:[]} {ID:\"c\" N:4 marks:[]}]}"},
		{"rows with a clock", func(k *pageKit) { k.Rows = rowsAs(func(_ page, l line) (string, int) { return l.ID, is2000() }) }, "rows depend on their record alone: the view of {lines:[{ID:\"a\" N:1 marks:[]} {ID:\"b\" N:2 marks:[]} {ID:\"c\" N:4 marks:[]}]} was map[\"a\":int(0) \"b\":int(0) \"c\":int(0)], and made again map[\"a\":int(1) \"b\":int(1) \"c\":int(1)]"},
		{"two rows of an entry", func(k *pageKit) { k.Rows = rowsAs(func(_ page, l line) (string, int) { return "a", l.N }) }, "a row belongs to one entry: the rows 1 and 2 both have the identity \"a\""},
		{"a row of no entry", func(k *pageKit) { k.Rows = rowsAs(func(_ page, l line) (string, int) { return l.ID + "!", l.N }) }, "a row belongs to one entry: the row 1 has the identity \"a!\", which no input had"},
		{"a row that changes", func(k *pageKit) { k.Rows = rowsAs(func(p page, l line) (string, int) { return l.ID, len(p.lines) }) }, "the row of an entry never changes: the row of \"a\" was 1, and after a step with {ID:\"b\" N:2 marks:[]} 2"},
		{"a row that vanishes", func(k *pageKit) {
			all := k.Rows
			k.Rows = func(p page) iter.Seq2[string, any] { return all(page{p.lines[max(0, len(p.lines)-2):]}) }
		}, "the row of an entry never changes: the row of \"a\" was 1, and after a step with {ID:\"c\" N:4 marks:[]} nil"},
	}
	for _, test := range tests {
		k := ForStep(line.ident, write)
		k.Log = page.ids
		texts := map[string]page{}
		k.Codec = codec.Codec[page, []byte]{
			Encode: func(p page) ([]byte, error) {
				text := strings.Join(p.ids(), "")
				texts[text] = p
				return []byte(text), nil
			},
			Decode: func(text []byte) (page, error) { return texts[string(text)], nil },
		}
		k.View = ViewOf(func(p page) int { return len(p.lines) })
		k.Rows = rowsAs(func(_ page, l line) (string, int) { return l.ID, l.N })
		test.spoil(k)
		got := ""
		for _, r := range k.rules() {
			if text := r.check(t, inputs); text != "" {
				text, _, _ = strings.Cut(text, ".\nThe difference: ")
				got = r.law.Name + ": " + text
				break // As Test does, because later rules rely on this one.
			}
		}
		if got != test.want || !k.applied {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestStepKitNamesItsFields(t *testing.T) {
	t.Parallel()
	k := ForStep(line.ident, write)
	k.Codec.Encode = func(page) ([]byte, error) { return nil, nil }
	const want = "StepKit.Input is nil\nStepKit.Log is nil\nStepKit.Codec has only one of Encode and Decode"
	if err := k.prepare(); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
