package apitest_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

type raw = json.RawMessage

func nested(depth int) raw { return raw(strings.Repeat("[", depth) + strings.Repeat("]", depth)) }

// nest puts a value of some depth in one place. Raw is part of the command itself.
type nest struct {
	Place string
	Depth int
	Raw   raw
}

func nesting() goferry.Definition[raw, nest, nest] {
	deep := func(n nest, place string) nest {
		if n.Place != place {
			return nest{}
		}
		return nest{Raw: nested(n.Depth - 1)}
	}
	d := goferry.Define("nest", func(_ raw, c nest) ([]nest, error) {
		if c.Place == "" {
			return nil, ErrLimit
		}
		return []nest{{Place: c.Place, Depth: c.Depth}, deep(c, "event")}, nil
	}, func(state raw, e nest) raw {
		if e.Place == "state" {
			return nested(e.Depth)
		}
		return state
	})
	d.Messages = func(_ string, e nest) []goferry.Message[nest, nest] {
		if e.Place == "" {
			return nil
		}
		return []goferry.Message[nest, nest]{{To: "other", Command: deep(e, "message"), IfRejected: []nest{deep(e, "compensation")}}}
	}
	return d
}

// wantPlainJSON checks that encoding/json can parse all that key holds, as older builds need.
func wantPlainJSON(t *testing.T, store envelope.Store, key string) {
	t.Helper()
	log, err := store.Read(t.Context(), key)
	assert.NoError(t, err)
	head, _ := envelope.Codecs().States.Encode(log.State)
	assert.DeepEqual(t, json.Valid(head), true)
	for row, err := range store.Entries(t.Context(), key, 0, log.Len) {
		assert.NoError(t, err)
		entry, _ := envelope.Codecs().Entries.Encode(row.Entry)
		assert.DeepEqual(t, json.Valid(entry), true)
	}
}

// Law ReadableData: each limit is exactly what the envelope leaves of the depth that encoding/json decodes.
func TestNestingLimits(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, nesting())
		for place, most := range map[string]int{"state": 9999, "command": 9998, "event": 9997, "message": 9996, "compensation": 9995} {
			command := func(depth int) nest {
				if place == "command" {
					return nest{Place: place, Raw: nested(depth - 1)}
				}
				return nest{Place: place, Depth: depth}
			}
			_, err := s.Submit(t.Context(), place, "1", command(most+1))
			assert.ErrorIs(t, err, goferry.ErrInvalid)
			assert.ErrorContains(t, err, fmt.Sprintf("nested more than %d levels", most))
			submit(t, s, place, 1, command(10_001), goferry.ErrInvalid)
			submit(t, s, place, 1, command(most), nil)
			settle(t, s)
			wantPlainJSON(t, logsOf(s), place)
		}
		wantPlainJSON(t, logsOf(s), "other")
	})
}

// store commits one entry and a state as an earlier build could have.
func store(t *testing.T, logs envelope.Store, key string, entry envelope.Entry, state envelope.JSON) {
	t.Helper()
	_, err := logs.Commit(t.Context(), key, envelope.Log{}, envelope.Log{}.Append("old", &entry, envelope.Head{State: state}))
	assert.NoError(t, err)
}

// Law ReadableData.
func TestTooDeepEntriesOfEarlierBuildsAreRead(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, nesting())
		deep := envelope.Value{Data: envelope.JSON(`{"Raw":` + string(nested(9999)) + `}`)}
		entry := envelope.Entry{Command: deep, Events: []envelope.Value{deep}, Messages: []envelope.Message{{To: "other", Command: deep}}}
		store(t, logsOf(s), "k", entry, envelope.JSON(nested(10_000)))
		settle(t, s)
		wantState(t, s, "k", nested(10_000))
		for key, want := range map[string][]nest{"k": {{Raw: nested(9999)}}, "other": {}} {
			entries, err := s.History(t.Context(), key, 0, 10)
			if err != nil || len(entries) != 1 {
				t.Fatalf("%s: got %d entries, %v, want 1", key, len(entries), err)
			}
			assert.DeepEqual(t, entries[0].Events, want)
		}
		submit(t, s, "k", 1, nest{Place: "state", Depth: 1}, nil)
	})
}

// phase is an enum whose zero value is encoded but not decoded.
type phase int

func (p phase) MarshalText() ([]byte, error) { return []byte([]string{"unknown", "open"}[p]), nil }

func (p *phase) UnmarshalText(text []byte) error {
	if *p = 1; string(text) != "open" {
		return errBroken
	}
	return nil
}

type ticket struct {
	Phase phase
	Notes int
}

func tickets() goferry.Definition[ticket, string, string] {
	return goferry.Define("tickets", func(_ ticket, command string) ([]string, error) {
		return []string{command}, map[string]error{"reject": ErrLimit}[command]
	}, func(t ticket, event string) ticket {
		if event == "note" {
			return ticket{t.Phase, t.Notes + 1}
		}
		return ticket{map[string]phase{"open": 1}[event], t.Notes}
	})
}

// Law ReadableData.
func TestUnreadableStatesAreNotStored(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := tickets()
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)
		submit(t, s, "k", 1, "reject", ErrLimit)
		wantPlainJSON(t, logsOf(s), "k")
		arrange.OneBatch(t,
			func() { submit(t, s, "k", 2, "note", goferry.ErrInvalid) },
			func() { submit(t, s, "k", 3, "open", nil) },
			func() { submit(t, s, "k", 4, "note", nil) },
			func() { submit(t, s, "k", 5, "reset", goferry.ErrInvalid) },
		)
		trim(t, s, "k", goferry.End)
		wantState(t, s, "k", ticket{1, 1})
	})
}

// Law ReadableData.
func TestUnreadableStatesOfEarlierBuildsAreRebuilt(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s, note := open(t, db, tickets()), envelope.Entry{Events: []envelope.Value{{Data: `"note"`}}}
		store(t, logsOf(s), "k", note, `{"Phase":"unknown","Notes":1}`)
		wantState(t, s, "k", ticket{0, 1})
		submit(t, s, "k", 1, "open", nil)
		wantState(t, s, "k", ticket{1, 1})

		store(t, logsOf(s), "newer", note, `{"Phase":"closed","Notes":1}`)
		submit(t, s, "newer", 1, "open", backends.ErrUndecodable)
	})
}

// Law ReadableData.
func TestUnreadableCommandsAndEventsAreNotStored(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var event, message, compensation phase
		d := goferry.Define("phases", func(int, phase) ([]phase, error) { return []phase{event}, nil }, func(n int, _ phase) int { return n + 1 })
		d.Messages = func(string, phase) []goferry.Message[phase, phase] {
			return []goferry.Message[phase, phase]{{To: "other", Command: message, IfRejected: []phase{compensation}}}
		}
		s := open(t, db, d)
		for _, p := range [][4]phase{{0, 1, 1, 1}, {1, 0, 1, 1}, {1, 1, 0, 1}, {1, 1, 1, 0}} {
			event, message, compensation = p[1], p[2], p[3]
			submit(t, s, "k", 1, p[0], goferry.ErrInvalid)
		}
		wantState(t, s, "k", 0)
	})
}

// Law ReadableData.
func TestCyclicValuesAreRefused(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		type object = map[string]any
		s := open(t, db, goferry.Define("cycles", echo, func(_, e object) object { e["self"] = e; return e }))
		cycle := object{}
		cycle["self"] = cycle
		submit(t, s, "k", 1, cycle, goferry.ErrInvalid)
		submit(t, s, "k", 1, object{}, goferry.ErrInvalid)
	})
}

func concatenation() goferry.Definition[string, string, string] {
	return goferry.Define("text", echo, func(state, e string) string { return state + e })
}

// Law ReadableData: the JSON of a string has two more bytes than its text.
func TestSizeLimits(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		for key, set := range map[string]func(*goferry.Definition[string, string, string]){
			"command": func(d *goferry.Definition[string, string, string]) { d.MaxCommandBytes = 10 },
			"state":   func(d *goferry.Definition[string, string, string]) { d.MaxStateBytes = 10 },
			"batch":   func(d *goferry.Definition[string, string, string]) { d.Lanes.MaxWeight = 10 },
			"queue":   func(d *goferry.Definition[string, string, string]) { d.Lanes.MaxQueuedWeight = 10 },
		} {
			d := concatenation()
			set(&d)
			s := open(t, db, d)
			for _, size := range []int{9, 1 << 16} {
				_, err := s.Submit(t.Context(), key, "1", strings.Repeat("x", size))
				assert.ErrorIs(t, err, goferry.ErrTooLarge)
				assert.ErrorIs(t, err, goferry.ErrInvalid)
				assert.DeepEqual(t, failure.IsNotWritten(err) && failure.IsPermanent(err), true)
			}
			submit(t, s, key, 1, "12345678", nil)
		}

		d := concatenation()
		d.MaxStateBytes = 5
		s := open(t, db, d)
		submit(t, s, "state", 2, "", nil)
		submit(t, s, "state", 3, "9", goferry.ErrTooLarge)
	})
}

// encodings counts how often it is encoded.
type encodings struct{ n *atomic.Int64 }

func (e encodings) MarshalJSON() ([]byte, error) { e.n.Add(1); return []byte("0"), nil }
func (*encodings) UnmarshalJSON([]byte) error    { return nil }

func TestOversizedCommandsAreNotEncoded(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		type command struct {
			Count encodings
			Text  string
		}
		d := goferry.Define("big", echo, func(n int, _ command) int { return n })
		d.MaxCommandBytes = 100
		var n atomic.Int64
		submit(t, open(t, db, d), "k", 1, command{encodings{&n}, strings.Repeat("x", 1000)}, goferry.ErrTooLarge)
		assert.DeepEqual(t, n.Load(), 0)
	})
}

func TestMaxWeightBoundsBatches(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var commits atomic.Int64
		counting := faults.New(faults.Plan{Hook: func(e faults.Event) {
			if e.Op == faults.Commit {
				commits.Add(1)
			}
		}})
		d := concatenation()
		d.Lanes.Linger, d.Lanes.MaxWeight = arrange.Linger, 10
		s := open(t, goferry.WithFaults(db, counting), d)
		var calls []func()
		for id := range 6 {
			calls = append(calls, func() { submit(t, s, "k", id, "abc", nil) })
		}
		arrange.OneBatch(t, calls...)
		assert.DeepEqual(t, commits.Load(), 3)

		heavy := envelope.Message{To: "receiver", Command: envelope.Value{Data: `"heavier than a batch"`}}
		d.Messages = func(string, string) []goferry.Message[string, string] { return nil }
		s = open(t, db, d)
		store(t, logsOf(s), "sender", envelope.Entry{Messages: []envelope.Message{heavy}}, `""`)
		settle(t, s)
		wantState(t, s, "receiver", "heavier than a batch")
	})
}

// Law BatchingIsInvisible: JSON changes each of these states in a way that evolve can see.
func TestStateDoesNotDependOnBatching(t *testing.T) {
	t.Parallel()
	sameState(t, map[string]any{"n": 1.0}, func(s map[string]any) map[string]any {
		n, _ := s["n"].(int)
		return map[string]any{"n": n + 1}
	})
	type lossy struct {
		Seen   int
		Empty  map[string]int `json:",omitempty"`
		Zero   float64        `json:",omitempty"`
		Cache  int            `json:"-"`
		A, B   []int
		Posted time.Time
	}
	for _, evolve := range []func(lossy) lossy{
		func(s lossy) lossy { return lossy{Seen: s.Seen + count(s.Empty != nil), Empty: map[string]int{}} },
		func(s lossy) lossy {
			return lossy{Seen: s.Seen + count(math.Signbit(s.Zero)), Zero: math.Copysign(0, -1)}
		},
		func(s lossy) lossy { return lossy{Seen: s.Seen + s.Cache, Cache: 1} },
		func(s lossy) lossy {
			shared := []int{0}
			return lossy{Seen: s.Seen + count(s.A != nil && &s.A[0] == &s.B[0]), A: shared, B: shared}
		},
		func(s lossy) lossy {
			return lossy{Seen: s.Seen + count(s.Posted.Location().String() == "X"), Posted: time.Unix(0, 0).In(time.FixedZone("X", 0))}
		},
	} {
		var want lossy
		data, _ := json.Marshal(evolve(want))
		assert.NoError(t, json.Unmarshal(data, &want))
		sameState(t, want, evolve)
	}
}

func count(condition bool) int { return map[bool]int{true: 1}[condition] }

// sameState applies evolve three times: in three commits, in one, and in a rebuild.
func sameState[S any](t *testing.T, want S, evolve func(S) S) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		db, d := goferry.Memory(), goferry.Define("same", echo, func(s S, _ int) S { return evolve(s) })
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)
		var calls []func()
		for id := range 3 {
			submit(t, s, "single", id, 0, nil)
			calls = append(calls, func() { submit(t, s, "batched", id, 0, nil) })
		}
		arrange.OneBatch(t, calls...)
		d.Version = 1
		wantState(t, s, "single", want)
		wantState(t, s, "batched", want)
		wantState(t, open(t, db, d), "single", want)
	})
}

// The map is the same one after each entry of a batch only if the state was not decoded again.
func TestPreservedStatesAreNotReencoded(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		type state struct {
			Times map[int][]time.Time `json:",omitempty"`
			Notes map[string]any
		}
		maps := map[string]bool{}
		d := goferry.Define("cheap", echo, func(s state, n int) state {
			if s.Times == nil {
				s = state{map[int][]time.Time{}, map[string]any{"a": 1.5}}
			}
			s.Times[n], maps[fmt.Sprintf("%p", s.Times)] = []time.Time{time.Unix(1, 0).UTC()}, true
			return s
		})
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)
		arrange.OneBatch(t, func() { submit(t, s, "k", 1, 1, nil) }, func() { submit(t, s, "k", 2, 2, nil) })
		assert.DeepEqual(t, len(maps), 1)
	})
}
