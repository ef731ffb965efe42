package apitest_test

import (
	"math"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// Law OneResultPerID.
func TestAnIDKeepsItsAnswer(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bank())
		rejected := submit(t, s, "alice", "w", Withdraw{5}, ErrFunds)
		accepted := submit(t, s, "alice", "d", Deposit{100}, nil)
		assert.NoError(t, s.Close(t.Context()))
		time.Sleep(time.Hour)

		s = open(t, db, bank())
		assert.DeepEqual(t, submit(t, s, "alice", "w", Withdraw{5}, ErrFunds), rejected)
		assert.DeepEqual(t, submit(t, s, "alice", "d", Deposit{100}, nil), accepted)
		_, err := s.Submit(t.Context(), "alice", "w", Withdraw{5})
		assert.ErrorContains(t, err, "insufficient funds: 5 short")
		assert.DeepEqual(t, failure.IsPermanent(err), true)
		trim(t, s, "alice", 1)
		submit(t, s, "alice", "w", Withdraw{5}, goferry.ErrTrimmed)
		wantState(t, s, "alice", 100)
	})
}

// Law NoOtherCommandsResult.
func TestMismatch(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bank()
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)
		for range 2 { // First against the batch, then against the log.
			arrange.OneBatch(t,
				func() { submit(t, s, "alice", 1, Deposit{100}, nil) },
				func() { submit(t, s, "alice", 1, Deposit{999}, goferry.ErrMismatch) },
				func() { submit(t, s, "alice", 1, Withdraw{100}, goferry.ErrMismatch) },
				func() { submit(t, s, "alice", 1, Deposit{100}, nil) },
			)
		}
		wantState(t, s, "alice", 100)
	})
}

// Law NoOtherCommandsResult.
func TestANewFieldIsNoMismatch(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		type noted struct {
			Note  string
			Cents int
		}
		d := bankWith(func(balance int, c Command) ([]Event, error) { return decide(balance, Deposit{c.(noted).Cents}) })
		d.Commands["deposit"] = noted{}
		older, newer := open(t, db, bank()), open(t, db, d)
		same := func(a, b goferry.Result[Event]) { b.Command = a.Command; assert.DeepEqual(t, a, b) } // Each build has its own command type.
		same(submit(t, older, "k", 1, Deposit{1}, nil), submit(t, newer, "k", 1, noted{"", 1}, nil))
		same(submit(t, newer, "k", 2, noted{"x", 2}, nil), submit(t, older, "k", 2, Deposit{2}, nil))
		submit(t, newer, "k", 1, noted{"x", 1}, goferry.ErrMismatch)
		submit(t, older, "k", 2, Deposit{3}, goferry.ErrMismatch)
	})
}

// Law ExactlyOnceMessages.
func TestInvalidRequests(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bank())
		for _, bad := range []string{"", strings.Repeat("x", 1001), "a\x00", "\xff"} {
			submit(t, s, bad, 1, Deposit{1}, goferry.ErrInvalid)
			submit(t, s, "alice", bad, Deposit{1}, goferry.ErrInvalid)
			submit(t, s, "alice", 1, Transfer{bad, 0}, goferry.ErrInvalid)
		}
		submit(t, s, "alice", "goferry:1", Deposit{1}, goferry.ErrInvalid)
		for _, unregistered := range []Command{nil, &Deposit{1}, 7} {
			_, err := s.Submit(t.Context(), "alice", "1", unregistered)
			assert.ErrorContains(t, err, "is not in Definition.Commands")
			assert.DeepEqual(t, failure.IsNotWritten(err) && failure.IsPermanent(err), true)
		}
		d := bank()
		delete(d.Events, "sent")
		submit(t, open(t, db, d), "alice", 1, Transfer{"bob", 0}, backends.ErrInvalid)
		for key := range s.Keys(t.Context()) {
			t.Errorf("got key %q, want nothing stored", key)
		}
	})
}

// tally counts words. Both of its functions modify the map, and some words make them fail.
func tally() goferry.Definition[map[string]float64, string, string] {
	return goferry.Define("tally", func(counts map[string]float64, word string) ([]string, error) {
		clear(counts)
		if word == "decide panics" {
			panic(word)
		}
		return []string{word}, map[string]error{"broken": errBroken, "empty Rejection": goferry.Rejection("")}[word]
	}, func(counts map[string]float64, word string) map[string]float64 {
		if counts == nil {
			counts = map[string]float64{}
		}
		switch counts[word]++; word {
		case "evolve panics":
			panic(word)
		case "NaN":
			counts[word] = math.NaN()
		}
		return counts
	})
}

// Law BatchingIsInvisible.
func TestFailuresSpareTheirNeighbours(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := tally()
		d.Lanes.Linger = arrange.Linger
		retried := faults.New(faults.Plan{Commit: faults.Mix{Throttle: faults.Rate{N: 1, M: 2}}})
		s := open(t, goferry.WithFaults(db, retried), d)
		for _, word := range []string{"broken", "empty Rejection", "decide panics", "evolve panics", "NaN"} {
			arrange.OneBatch(t,
				func() { submit(t, s, "k", "before "+word, "ok", nil) },
				func() {
					_, err := s.Submit(t.Context(), "k", word, word)
					assert.ErrorContains(t, err, word)
					assert.DeepEqual(t, failure.IsNotWritten(err), true)
				},
				func() { submit(t, s, "k", "after "+word, "ok", nil) },
			)
			submit(t, s, "k", word, "ok", nil) // The ID is still free.
		}
		wantState(t, s, "k", map[string]float64{"ok": 15})
	})
}

func TestUnencodableStatesFailOnlyTheirCommands(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := tally()
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)
		var calls []func()
		for id := range 40 {
			calls = append(calls,
				func() { submit(t, s, "k", 2*id, "NaN", backends.ErrInvalid) },
				func() { submit(t, s, "k", 2*id+1, "ok", nil) })
		}
		arrange.OneBatch(t, calls...)
		wantState(t, s, "k", map[string]float64{"ok": 40})
	})
}

func TestDecideFailsAfterALateWrite(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var next error
		late := faults.New(faults.Plan{Commit: faults.Mix{Late: faults.Rate{P: 1}}, LateBy: -1})
		s := open(t, goferry.WithFaults(db, late), bankWith(func(int, Command) (_ []Event, err error) {
			err, next = next, errBroken
			return []Event{Posted{1}}, err
		}))
		_, err := s.Submit(t.Context(), "k", "1", Deposit{1})
		assert.ErrorIs(t, err, errBroken)
		assert.DeepEqual(t, failure.IsNotWritten(err), false)
		late.Land()
		wantState(t, s, "k", 1)
	})
}

// Law BatchingIsInvisible.
func TestEvolveCannotChangeCommandsOrEvents(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, goferry.Define("alias", echo, func(_, event []int) []int { event[0]++; return event }))
		command := []int{1}
		assert.DeepEqual(t, submit(t, s, "k", 1, command, nil).Events, [][]int{{1}})
		assert.DeepEqual(t, command, []int{1})
		wantState(t, s, "k", []int{2})
	})
}

// Law BatchingIsInvisible.
func TestDecideCannotChangeABigInt(t *testing.T) {
	type account struct{ Cents *big.Int }
	decide := func(a account, cents int64) ([]int64, error) {
		if a.Cents != nil && a.Cents.Add(a.Cents, big.NewInt(cents)).Sign() < 0 {
			return nil, ErrFunds
		}
		return []int64{cents}, nil
	}
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, goferry.Define("big", decide, func(_ account, cents int64) account { return account{big.NewInt(cents)} }))
		_, err := s.Submit(t.Context(), "k", "1", 5)
		assert.NoError(t, err)
		_, err = s.Submit(t.Context(), "k", "2", -7)
		assert.ErrorIs(t, err, ErrFunds)
		if got, _, err := s.State(t.Context(), "k"); err != nil || got.Cents.Int64() != 5 {
			t.Errorf("got %v, %v, want 5", got.Cents, err)
		}
	})
}

// Law ExpectedOffset: a wrong offset is a certain failure only once the write of an earlier attempt
// cannot arrive.
func TestWrongOffsetAfterALateWrite(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		other := open(t, db, bank())
		hooked, schedule := beforeRead(db)
		late := faults.New(faults.Plan{Commit: faults.Mix{Late: faults.Rate{P: 1}}, LateBy: -1})
		schedule(2, func() { submit(t, other, "k", "other", Deposit{2}, nil) })
		request := goferry.Request[Command]{Key: "k", ID: "1", Command: Deposit{1}, ExpectedOffset: new(int64(0))}
		_, err := open(t, goferry.WithFaults(hooked, late), bank()).SubmitRequest(t.Context(), request)
		assert.ErrorIs(t, err, goferry.ErrWrongOffset)
		assert.DeepEqual(t, failure.IsNotWritten(err), true)
		late.Land()
		wantState(t, other, "k", 2)
	})
}
