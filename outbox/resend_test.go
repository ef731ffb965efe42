package outbox_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// script decides the nth request of its kind, counted from 1. It serves that by calling apply.
type script func(request string, n int, apply func() error) error

// scriptedTable passes each Get, Find and Swap of a commit through a script. Like many tables, it cannot be compared with ==.
// It serves one call at a time.
type scriptedTable[Row any] struct {
	outbox.Table[Row]
	script   script
	counts   map[string]int
	requests *[]string // A failed one ends with "!".
}

func scripted[Row any](table outbox.Table[Row], s script) scriptedTable[Row] {
	return scriptedTable[Row]{table, s, map[string]int{}, new([]string)}
}

func (s scriptedTable[Row]) send(request string, apply func() error) error {
	s.counts[request]++
	err := s.script(request, s.counts[request], apply)
	if err != nil {
		request += "!"
	}

	*s.requests = append(*s.requests, request)
	return err
}

func (s scriptedTable[Row]) trace() string { return strings.Join(*s.requests, " ") }

func (s scriptedTable[Row]) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	err = s.send("get", func() (err error) {
		body, token, err = s.Table.Get(ctx, key)
		return err
	})
	return body, token, err
}

func (s scriptedTable[Row]) Find(ctx context.Context, key string, ids []string) (found map[string]Row, err error) {
	defer clear(ids) // A table may use them as a buffer.

	err = s.send("find", func() (err error) {
		found, err = s.Table.Find(ctx, key, ids)
		return err
	})
	return found, err
}

func (s scriptedTable[Row]) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	if !pending {
		return s.Table.Swap(ctx, key, token, body, pending)
	}

	err = s.send("swap", func() (err error) {
		next, err = s.Table.Swap(ctx, key, token, body, pending)
		return err
	})
	return next, err
}

// refusing throttles these requests, such as "find 2", or every request of a kind, such as "swap".
func refusing(requests ...string) script {
	return func(request string, n int, apply func() error) error {
		if slices.Contains(requests, request) || slices.Contains(requests, fmt.Sprint(request, " ", n)) {
			return errThrottled
		}
		return apply()
	}
}

// refusingFirst throttles so many requests of one kind.
func refusingFirst(count int, kind string) script {
	return func(request string, n int, apply func() error) error {
		if request == kind && n <= count {
			return errThrottled
		}
		return apply()
	}
}

// failing is the trace of a request that fails so many times.
func failing(times int, request string) string { return strings.Repeat(request+"! ", times) }

// losingTheFirstReply lets the first commit land, and answers later ones with then. If that is nil, it serves them.
func losingTheFirstReply(then error) script {
	return func(request string, n int, apply func() error) error {
		switch {
		case request == "swap" && n == 1:
			return cmp.Or(apply(), errDown)
		case request == "swap" && then != nil:
			return then
		}
		return apply()
	}
}

// wantBookedOnce checks that each of outcomes has its row, and that table has no other payment.
func wantBookedOnce(t *testing.T, table outbox.Table[Receipt], outcomes []Outcome) {
	t.Helper()
	for i, outcome := range outcomes {
		assert.Equal(t, outcome.Result.Row.After.Entries, i+1)
	}
	assert.Equal(t, newLedger(t, table, outbox.Config{}).record().State.Entries, len(outcomes))
}

func TestARetryGoesOnAtTheFailedRequest(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		script script
		inputs int
		window int
		want   string
	}{
		"each request fails once": {script: refusing("get 1", "find 1", "swap 1"), want: "get! get find! find swap! swap"},
		"a full batch":            {script: refusing("find 2", "find 4"), inputs: 256, want: "get find find! find find! find swap"},
		"eleven failed lookups":   {script: refusingFirst(11, "find"), want: "get " + failing(11, "find") + "get find swap"},
		"each lookup has its own ten": {
			script: func(request string, n int, apply func() error) error {
				if request == "find" && n%7 != 0 {
					return errThrottled
				}
				return apply()
			},
			inputs: 101, want: "get " + failing(6, "find") + "find " + failing(6, "find") + "find swap",
		},
		"six failed commits": {script: refusingFirst(6, "swap"), want: "get find " + failing(6, "swap") + "get find swap"},
		"a call has five resends in all": {
			script: refusingFirst(7, "swap"), want: "get find " + failing(6, "swap") + "get find swap! get find swap",
		},

		// The record of a landed commit still has its rows, so there is nothing to look up.
		"a lost reply":                 {script: losingTheFirstReply(nil), want: "get find swap! swap! get"},
		"then writes are throttled":    {script: losingTheFirstReply(errThrottled), want: "get find " + failing(6, "swap") + "get"},
		"then a limit is lowered":      {script: losingTheFirstReply(backends.ErrTooLarge), want: "get find swap! swap! get"},
		"then the login expires":       {script: losingTheFirstReply(failure.New("forbidden")), want: "get find swap! swap! get"},
		"a window is read at once":     {script: losingTheFirstReply(nil), window: 2, want: "get swap! get"},
		"a window never gets a resend": {script: refusing("swap 1"), window: 2, want: "get swap! get swap"},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := scripted(newTable(), tt.script)
			outcomes := newLedger(t, table, outbox.Config{Window: tt.window, Retry: schedule.Recurs(20)}).mustCall(payments(0, max(1, tt.inputs))...)

			assert.Equal(t, table.trace(), tt.want)
			wantBookedOnce(t, table.Table, outcomes)
		})
	}
}

func TestAResumedLookupKeepsTheRowsThatItHasFound(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := scripted(newTable(), refusing("find 2"))
		newLedger(t, table.Table, outbox.Config{}).mustCall(payments(0, 150)...)

		outcomes := newLedger(t, table, outbox.Config{}).mustCall(payments(0, 256)...)
		assert.Equal(t, table.trace(), "get find find! find find swap")
		wantBookedOnce(t, table.Table, outcomes)
	})
}

func TestAfterAConflictEachRetryReadsAgain(t *testing.T) {
	t.Parallel()
	for conflicting, want := range map[int]string{
		1: "get find swap! get find! get find swap! get find swap! get find swap",
		2: "get find swap! swap! get find! get find swap! get find swap",
	} {
		assert.RunInBubble(t, fmt.Sprint("of commit ", conflicting), func(t *testing.T) {
			own := newTable()
			table := scripted(own, func(request string, n int, apply func() error) error {
				if request == "swap" && n == conflicting {
					newLedger(t, own, outbox.Config{}).mustCall(Payment{ID: "rival", Cents: 10})
					return apply()
				}
				return refusing("swap 1", "swap 2", "swap 3", "find 2")(request, n, apply)
			})

			outcomes := newLedger(t, table, outbox.Config{}).mustCall(Payment{ID: "a", Cents: 1})
			assert.Equal(t, table.trace(), want)
			assert.Equal(t, outcomes[0].Result.Row.After, Account{Entries: 2, Cents: 11})
		})
	}
}

func TestAResendThatALateCopyOvertakesKeepsTheOrder(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var late func() error
		table := scripted(newTable(), func(request string, n int, apply func() error) error {
			switch {
			case request == "swap" && n == 1:
				late = apply
				return errDown
			case request == "swap":
				assert.NoError(t, late())
			}
			return apply()
		})

		l := newLedger(t, table, outbox.Config{})
		outcomes := l.mustCall(Payment{ID: "a", Cents: 10}, Payment{ID: "b", Cents: -50}, Payment{ID: "c", Cents: 100})

		assert.Equal(t, table.trace(), "get find swap! swap! get find")
		assert.ErrorIs(t, outcomes[1].Result.Rejection, outboxtest.ErrOverdrawn)
		assert.Equal(t, l.record().State, Account{Entries: 2, Cents: 110})
	})
}

func TestEachResendIsARetryOfTheSchedule(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		retry schedule.Schedule
		want  int
	}{
		"no retries":     {schedule.Recurs(0), 1},
		"three retries":  {schedule.Recurs(3), 4},
		"ten retries":    {schedule.Recurs(10), 11},
		"only conflicts": {schedule.Recurs(5).While(failure.IsConflict), 1},
	}
	for name, tt := range tests {
		for _, request := range []string{"find", "swap"} {
			assert.RunInBubble(t, name+"/"+request, func(t *testing.T) {
				table := scripted(newTable(), refusing(request))
				l := newLedger(t, table, outbox.Config{})
				l.write.Fold.Retry = tt.retry

				_, err := l.call(payments(0, 1)...)
				assert.ErrorIs(t, err, errThrottled)
				assert.Equal(t, failure.IsNotWritten(err), request == "find")
				assert.Equal(t, table.counts[request], tt.want)
			})
		}
	}
}

func TestRetryHints_NoRequestFollowsAResendBeforeItsPause(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]error{"a throttle": pauseError{}, "a conflict": errors.Join(pauseError{}, backends.ErrConflict)} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var notBefore time.Time
			table := scripted(newTable(), func(request string, n int, apply func() error) error {
				assert.Equal(t, time.Now().Before(notBefore), false)
				if request == "swap" && n == 2 {
					notBefore = time.Now().Add(failure.After(refusal))
					return refusal
				}
				return refusing("swap 1")(request, n, apply)
			})

			wantBookedOnce(t, table.Table, newLedger(t, table, outbox.Config{}).mustCall(payments(0, 1)...))
		})
	}
}

// The store goes down between a batch's read and its write.
func TestAnOutageCostsFewRequests(t *testing.T) {
	t.Parallel()
	for withCommit, want := range map[bool]int{false: 13, true: 19} {
		assert.RunInBubble(t, fmt.Sprint("Atomic: ", withCommit), func(t *testing.T) {
			own := scripted(newTable(), func(request string, n int, apply func() error) error {
				if n > 1 || request == "swap" {
					return errDown
				}
				return apply()
			})

			var table outbox.Table[Receipt] = own
			if withCommit {
				table = outbox.Atomic(table, func(context.Context, string, string, []byte, []Entry) (string, error) {
					return "", own.send("commit", func() error { return errDown })
				})
			}

			_, err := newLedger(t, table, outbox.Config{}).call(payments(0, 1)...)
			assert.ErrorIs(t, err, errDown)
			assert.Equal(t, len(*own.requests), want)
		})
	}
}

func TestAConflictThatIsNotCalledOneOnlyDelaysACall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		own := newTable()
		table := scripted(own, func(request string, n int, apply func() error) error {
			if request == "swap" && n == 1 {
				newLedger(t, own, outbox.Config{}).mustCall(Payment{ID: "rival", Cents: 10})
			}
			if apply() != nil {
				return errUnique
			}
			return nil
		})

		outcomes := newLedger(t, table, outbox.Config{}).mustCall(Payment{ID: "a", Cents: 1})
		assert.Equal(t, outcomes[0].Result.Row.After, Account{Entries: 2, Cents: 11})
	})
}

// countView leaves its item in the part of the state that the marshal method flushes. So a second encoding counts it again.
func countView(s shop, o order) (shop, slip, error) {
	if o.N < 0 {
		return s, slip{}, errShortage
	}
	if s.Views.totals == nil {
		s.Views.totals = map[string]int{}
	}

	s.Views.latest = append(s.Views.latest, o.Item)
	return s, slip{}, nil
}

func TestAResendStoresTheStateAsItWasFirstEncoded(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := scripted(outbox.InMemory[slip](), refusing("swap 1", "swap 2"))
		_, state := callShop(t, shopOf(countView, outbox.Config{}), table, bolts("a", 1))

		assert.Equal(t, table.counts["find"], 1)
		assert.Equal(t, state.Views.totals["bolt"], 1)
	})
}

func TestARecordThatForgetsCommitsStoresTheStateAsItWasFirstEncoded(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := scripted(outbox.InMemory[slip](), func(request string, n int, apply func() error) error {
			if request == "swap" && n == 2 {
				return backends.ErrTooLarge
			}
			return apply()
		})

		write := shopOf(countView, outbox.Config{})
		callShop(t, write, table, bolts("a", 1), bolts("b", -1))
		_, state := callShop(t, write, table, bolts("c", 1))

		assert.Equal(t, table.counts["swap"], 3)
		assert.Equal(t, state.Views.totals["bolt"], 2)
	})
}

func TestAWrapperOfWriteSeesAResendButChangesTheStateOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		type record = outbox.Record[shop, slip]
		write, writes := shopOf(upToAHundred, outbox.Config{}), 0

		commit := write.Fold.Write
		write.Fold.Write = func(table outbox.Table[slip], ctx context.Context, key string, read, next record) (record, error) {
			writes++
			next.State.Stock["commits"]++

			stored, err := commit(table, ctx, key, read, next)
			if err != nil {
				err = fmt.Errorf("wrapped: %w", err)
			}
			return stored, err
		}

		table := scripted(outbox.InMemory[slip](), refusing("swap 1"))
		_, state := callShop(t, write, table, bolts("a", 1))

		assert.Equal(t, writes, 2)
		assert.Equal(t, table.counts["find"], 1)
		assert.Equal(t, state.Stock["commits"], 1)
	})
}
