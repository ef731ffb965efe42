package storetest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Account is a body that may hold values which a store cannot keep.
type Account struct{ Postings []Posting }

// Posting is an input, and its entry.
type Posting struct {
	ID     string
	Amount float64
	Note   string
	Faulty faulty
}

// faulty has a method that panics if it is true.
type faulty bool

func (f faulty) MarshalText() ([]byte, error) {
	if f {
		panic("faulty")
	}
	return nil, nil
}

func (f *faulty) UnmarshalText([]byte) error { return nil }

func (p Posting) ident() string { return p.ID }

// Balance is the view of an account.
func Balance(a Account) (sum float64) {
	for _, p := range a.Postings {
		sum += p.Amount
	}
	return sum
}

// post is the step. It panics for one of the inputs.
func post(a Account, p Posting) (Account, int, bool) {
	if at := slices.IndexFunc(a.Postings, func(held Posting) bool { return held.ID == p.ID }); at >= 0 {
		return a, at, false
	}
	if p.Note == "panic" {
		panic("a fault of the step")
	}
	return Account{append(slices.Clip(a.Postings), p)}, len(a.Postings), true
}

type poisoned = backends.ViewStore[string, Account]

var postings = projected.WholeRecord(
	fold.New[*backends.Error](Posting.ident, poisoned.Read, backends.Step(post), poisoned.Commit,
		schedule.Exponential(time.Millisecond).Capped(100*time.Millisecond).Jittered().And(schedule.Recurs(20))),
	backends.Record[Account].Pending,
	poisoned.Project,
)

// Poison submits good inputs, and others that the store or the step cannot take, all for one key
// and at the same time. It checks that each of the others is either applied once or refused for
// good, with an error that says that nothing was written, and that all good inputs are applied
// without an error. One of the others has a note with as many bytes as large says.
func Poison(t *testing.T, store backends.ViewStore[string, Account], large int) {
	t.Helper()
	const good, each = 16, 8
	ctx := t.Context()
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(Posting) string { return "k" }, postings.Provide(store).Call)
	poisons := []Posting{
		{ID: "caf\xe9"}, {ID: "a\xff"}, {ID: "a\xfe"}, // As JSON writes them, the last two would be equal.
		{ID: "NaN", Amount: math.NaN()}, {ID: "infinite", Amount: math.Inf(1)},
		{ID: "large", Note: strings.Repeat("x", large)}, {ID: "step", Note: "panic"}, {ID: "codec", Faulty: true},
	}
	var all sync.WaitGroup
	for c := range good {
		all.Go(func() {
			for i := range each {
				id := fmt.Sprint(c, "-", i)
				if _, err := lanes.Submit(ctx, Posting{ID: id, Amount: 1}); err != nil {
					t.Errorf("%s, which is good: got %v", id, err)
				}
			}
		})
	}
	refused := make([]error, len(poisons))
	for i, p := range poisons {
		all.Go(func() {
			for range 3 {
				outcome, err := lanes.Submit(ctx, p)
				if err != nil && (!failure.IsPermanent(err) || !failure.IsNotWritten(err)) {
					t.Errorf("%q: got %v, want it taken, or refused for good", p.ID, err)
				}
				if err == nil && outcome.Status != projected.Projected && !failure.IsPermanent(outcome.Err) {
					t.Errorf("%q: got %v: %v, want it projected, or a view that is refused for good", p.ID, outcome.Status, outcome.Err)
				}
				refused[i] = errors.Join(refused[i], err)
			}
		})
	}
	all.Wait()
	assert.NoError(t, lanes.Close(context.WithoutCancel(ctx)))
	record, err := store.Read(ctx, "k")
	assert.Must(t, err)
	times := map[string]int{}
	for _, p := range record.Body.Postings {
		times[p.ID]++
	}
	for i, p := range poisons {
		if want := map[bool]int{true: 1, false: 0}[refused[i] == nil]; times[p.ID] != want {
			t.Errorf("%q is in the record %d times, want %d: its callers were told %v", p.ID, times[p.ID], want, refused[i])
		}
		delete(times, p.ID)
	}
	for id, n := range times {
		if n != 1 {
			t.Errorf("%s is in the record %d times", id, n)
		}
	}
	if len(times) != good*each {
		t.Errorf("got %d good entries, want %d", len(times), good*each)
	}
}
