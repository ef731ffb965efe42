package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// till has a map, which evolve changes in place.
type till struct{ Cents map[string]int }

const errTillOverdrawn = goferry.Rejection("overdrawn")

var errFarTooMuch = errors.New("far too much")

// tills stores the rejection of a withdrawal of one cent. Any other overdraft is an error of decide, which stores nothing.
// Each event of the key "k" is also sent to the key "copy".
func tills() goferry.Definition[till, int, int] {
	decide := func(s till, cents int) ([]int, error) {
		switch {
		case s.Cents["eur"]+cents >= 0:
			return []int{cents}, nil
		case cents == -1:
			return nil, errTillOverdrawn
		}
		return nil, errFarTooMuch
	}
	evolve := func(s till, cents int) till {
		if s.Cents == nil {
			s.Cents = map[string]int{}
		}
		s.Cents["eur"] += cents
		return s
	}

	d := goferry.Define("till", decide, evolve)
	d.Messages = func(key string, cents int) []goferry.Message[int, int] {
		if key != "k" {
			return nil
		}
		return []goferry.Message[int, int]{{To: "copy", Command: cents}}
	}
	return d
}

// wantTill checks the IDs in the log of "k", and that its state and that of its copy have these cents.
func wantTill(t *testing.T, s *goferry.Service[till, int, int], cents int, ids ...string) {
	t.Helper()
	settle(t, s)

	var stored []string
	for _, entry := range assert.Value(s.History(t.Context(), "k", 0, 10)) {
		stored = append(stored, entry.ID)
	}
	assert.EqualSlices(t, stored, ids)

	for _, key := range []string{"k", "copy"} {
		state, _, err := s.State(t.Context(), key)
		assert.Must(t, err)
		assert.Equal(t, state.Cents["eur"], cents)
	}
}

// Callers share a batch, and every commit loses its reply. A request that fails would succeed after the one behind it. It keeps
// its error if it is ahead of the changes, or if the batch has a list. Otherwise the callers have no order.
func TestOrderAfterALostReply_AFailedCommand(t *testing.T) {
	t.Parallel()
	type call = []goferry.Request[int]

	first := call{{Key: "k", ID: "first", Command: 1}}
	last := call{{Key: "k", ID: "last", Command: 5}}
	list := call{last[0], last[0]}
	overdraft := call{{Key: "k", ID: "failing", Command: -3}}
	atOffset2 := call{{Key: "k", ID: "failing", Command: -3, ExpectedOffset: new(int64(2))}}

	tests := map[string]struct {
		calls []call
		want  error // nil if the request is decided again
	}{
		"decide, ahead of the changes":           {[]call{overdraft, first, last}, errFarTooMuch},
		"decide, ahead of a list":                {[]call{first, overdraft, list}, errFarTooMuch},
		"decide, between single callers":         {[]call{first, overdraft, last}, nil},
		"ExpectedOffset, ahead of the changes":   {[]call{atOffset2, first, last}, goferry.ErrWrongOffset},
		"ExpectedOffset, ahead of a list":        {[]call{first, atOffset2, list}, goferry.ErrWrongOffset},
		"ExpectedOffset, between single callers": {[]call{first, atOffset2, last}, nil},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			d := tills()
			d.Lanes.Linger = arrange.Linger
			lossy := faults.New(faults.Plan{Commit: faults.Mix{Lost: faults.Rate{P: 1}}})
			s := open(t, goferry.WithFaults(goferry.Memory(), lossy), d)

			submit := func(requests call) error {
				if len(requests) == 1 {
					_, err := s.SubmitRequest(t.Context(), requests[0])
					return err
				}
				_, errs := s.SubmitAll(t.Context(), requests)
				return errors.Join(errs...)
			}

			var calls []func()
			for _, requests := range tt.calls {
				calls = append(calls, func() {
					if requests[0].ID == "failing" {
						assert.ErrorIs(t, submit(requests), tt.want)
					} else {
						assert.NoError(t, submit(requests))
					}
				})
			}
			arrange.OneBatch(t, calls...)

			if tt.want == nil {
				wantTill(t, s, 3, "first", "last", "failing")
			} else {
				wantTill(t, s, 6, "first", "last")
			}
		})
	}
}

// overtaken is a database that drops one commit, calls a function instead, and reports an unknown outcome.
type overtaken struct {
	durable.LogEngine
	instead chan func()
}

func (o overtaken) Kind(string) durable.Kind { return durable.LogsOnly(o) }

func (o overtaken) CommitLog(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
) (backends.Fence, []backends.Mark, error) {
	select {
	case rival := <-o.instead:
		rival()
		return 0, nil, &backends.Error{Op: "commit", Class: backends.ErrUnknown, Err: faults.ErrLost}
	default:
		return o.LogEngine.CommitLog(ctx, key, fence, state, added)
	}
}

// A list withdraws 80 of 100 cents, and then fails to withdraw 50. But its write is lost, and a rival stores the first ID.
func TestOrderAfterALostReply_ARivalsCommandIsCompared(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		rivalsCents int
		want        error
	}{
		"the same command": {-80, errFarTooMuch},
		"another command":  {-10, nil}, // The till has never had the 20 cents on which the second command has failed.
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			d := tills()
			d.Messages = nil
			db := overtaken{memengine.New(), make(chan func(), 1)}
			ours, rival := open(t, db, d), open(t, db, d)

			assert.Value(rival.Submit(t.Context(), "k", "opening", 100))
			db.instead <- func() { assert.NoError(t, assert.Err(rival.Submit(t.Context(), "k", "first", tt.rivalsCents))) }

			list := []goferry.Request[int]{{Key: "k", ID: "first", Command: -80}, {Key: "k", ID: "second", Command: -50}}
			_, errs := ours.SubmitAll(t.Context(), list)

			assert.ErrorIs(t, errs[1], tt.want)
		})
	}
}

// Every batch of three amounts, with and without a duplicate ahead of them, meets lost replies and late writes.
func TestSubmitAllKeepsItsOrderAndItsStateThroughLostReplies(t *testing.T) {
	t.Parallel()
	amounts := []int{-3, -1, 2}
	often := faults.Rate{P: 0.25}

	for n := range 2 * 27 * 2 {
		synctest.Test(t, func(t *testing.T) {
			lossy := faults.New(faults.Plan{Seed: uint64(n), LateBy: 4, Commit: faults.Mix{Lost: often, Late: often}})
			s := open(t, goferry.WithFaults(goferry.Memory(), lossy), tills())

			old := goferry.Request[int]{Key: "k", ID: "old", Command: 1}
			assert.Value(s.SubmitRequest(t.Context(), old))
			requests := slices.Repeat([]goferry.Request[int]{old}, n%2)

			ids, cents, stopped := []string{"old"}, 1, false
			for i, amount := range []int{amounts[n/2%3], amounts[n/6%3], amounts[n/18%3]} {
				requests = append(requests, goferry.Request[int]{Key: "k", ID: fmt.Sprint(i), Command: amount})

				stopped = stopped || cents+amount < 0 && amount != -1
				if !stopped {
					ids = append(ids, fmt.Sprint(i))
					cents = max(0, cents+amount)
				}
			}

			s.SubmitAll(t.Context(), requests) // The log shows which have failed.
			lossy.Land()
			wantTill(t, s, cents, ids...)
		})
	}
}
