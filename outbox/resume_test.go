package outbox_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

type (
	ledgerRecord = outbox.Record[Account, Receipt]
	ledgerRead   = func(outbox.Table[Receipt], context.Context, string, []string) (ledgerRecord, error)
)

// The first attempt fails halfway through a read of something else, which a wrapper has made ahead of the batch's own.
func TestOnlyTheSameReadIsResumed(t *testing.T) {
	t.Parallel()
	type otherRead = func(read ledgerRead, table outbox.Table[Receipt], ctx context.Context, ids []string) error

	for name, readOther := range map[string]otherRead{
		"another key": func(read ledgerRead, table outbox.Table[Receipt], ctx context.Context, ids []string) error {
			return assert.Err(read(table, ctx, "limits", ids))
		},
		"other IDs": func(read ledgerRead, table outbox.Table[Receipt], ctx context.Context, _ []string) error {
			return assert.Err(read(table, ctx, "k", []string{"limit"}))
		},
		"other IDs in the same slice": func(read ledgerRead, table outbox.Table[Receipt], ctx context.Context, ids []string) error {
			defer func(own string) { ids[1] = own }(ids[1])
			ids[1] = "limit"
			return assert.Err(read(table, ctx, "k", ids))
		},
		"another table": func(read ledgerRead, _ outbox.Table[Receipt], ctx context.Context, ids []string) error {
			return assert.Err(read(scripted(newTable(), refusing("find")), ctx, "k", ids))
		},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			deposit, withdrawal := Payment{ID: "deposit", Cents: 100}, Payment{ID: "withdrawal", Cents: -60}
			table := scripted(newTable(), refusing("find 1"))
			newLedger(t, table.Table, outbox.Config{}).mustCall(deposit)

			l := newLedger(t, table, outbox.Config{})
			read, isFirst := l.write.Fold.ReadFor, true
			l.write.Fold.ReadFor = func(table outbox.Table[Receipt], ctx context.Context, key string, ids []string) (ledgerRecord, error) {
				if isFirst {
					isFirst = false
					return ledgerRecord{}, readOther(read, table, ctx, ids)
				}
				return read(table, ctx, key, ids)
			}

			outcomes := l.mustCall(withdrawal, deposit)
			assert.Equal(t, outcomes[0].Result.Row.After, Account{Entries: 2, Cents: 40})
			assert.Equal(t, outcomes[1].Result.Duplicate, true)
		})
	}
}

func TestAWrappersSecondReadIsNeverResumed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := scripted(newTable(), refusing("find 2"))
		l := newLedger(t, table, outbox.Config{})

		read := l.write.Fold.ReadFor
		l.write.Fold.ReadFor = func(table outbox.Table[Receipt], ctx context.Context, key string, ids []string) (ledgerRecord, error) {
			assert.Value(read(table, ctx, key, ids))
			return read(table, ctx, key, ids)
		}

		l.mustCall(payments(0, 1)...)
		assert.Equal(t, table.trace(), "get find get find! get find get find swap")
	})
}

// The rival commits during the pause, so the resumed read has the old record and the new row.
func TestAResumedReadMixesNoMoments(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		own, deposit := newTable(), Payment{ID: "deposit", Cents: 100}
		table := scripted(own, func(request string, n int, apply func() error) error {
			if request == "find" && n == 1 {
				time.AfterFunc(time.Millisecond, func() { newLedger(t, own, outbox.Config{}).mustCall(deposit) })
				return pauseError{}
			}
			return apply()
		})

		outcomes := newLedger(t, table, outbox.Config{}).mustCall(deposit, Payment{ID: "withdrawal", Cents: -60})
		assert.Equal(t, table.trace(), "get find! find get find swap")
		assert.Equal(t, outcomes[1].Result.Row.After, Account{Entries: 2, Cents: 40})
	})
}

func TestLoadedStates_ARetryGoesOnAtTheFailedRequest(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		script script
		want   string
	}{
		"the first lookup":            {refusing("find 1"), "get find! find load get find swap"},
		"the second record":           {refusing("get 2"), "get find load get! get find swap"},
		"the second lookup":           {refusing("find 2"), "get find load get find! find swap"},
		"the commit":                  {refusing("swap 1"), "get find load get find swap! swap"},
		"load itself":                 {refusing("load 1"), "get find load! get find load get find swap"},
		"load, and the read after it": {refusing("load 1", "get 2"), "get find load! get! load get find swap"},
		"eleven failures": {
			refusing("get 2", "get 3", "get 4", "get 5", "get 6", "get 7", "find 2", "find 3", "find 4", "find 5", "find 6"),
			"get find load " + failing(6, "get") + "get " + failing(5, "find") + "get find load get find swap",
		},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := scripted(newTable(), tt.script)
			l := newLedger(t, table, outbox.Config{Retry: schedule.Recurs(20)})
			l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) {
				return Account{Cents: 100}, table.send("load", func() error { return nil })
			})

			outcomes := l.mustCall(Payment{ID: "a", Cents: -60})
			assert.Equal(t, table.trace(), tt.want)
			assert.Equal(t, outcomes[0].Result.Row.After, Account{Entries: 1, Cents: 40})
		})
	}
}

// Other code books the withdrawal, with its row, after the state has been loaded.
func TestLoadedStates_AResumedReadLoadsAgainAfterANewRow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		own, balance := newTable(), 100
		table := scripted(own, func(request string, n int, apply func() error) error {
			if request == "find" && n == 2 {
				balance = 40
				assert.NoError(t, own.Insert(t.Context(), "k", []Entry{{ID: "old"}})[0])
				return errThrottled
			}
			return apply()
		})

		l := newLedger(t, table, outbox.Config{})
		l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) { return Account{Cents: balance}, nil })

		outcomes := l.mustCall(Payment{ID: "old", Cents: -60}, Payment{ID: "new", Cents: 1})
		assert.Equal(t, outcomes[0].Result.Duplicate, true)
		assert.Equal(t, outcomes[1].Result.Row.After.Cents, 41)
	})
}

// The source goes down permanently, but a rival has already loaded the state, and stores it.
func TestLoadedStates_AFailingLoadIsNotRepeatedOnceTheStateIsStored(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l, loads := newLedger(t, newTable(), outbox.Config{}), 0
		rival := l

		l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) {
			loads++
			if loads == 3 {
				rival.mustCall(Payment{ID: "deposit", Cents: 100})
			}
			return Account{}, errDown
		})

		outcomes := l.mustCall(Payment{ID: "deposit", Cents: 100}, Payment{ID: "a", Cents: -60})

		assert.Equal(t, loads, 3)
		assert.Equal(t, outcomes[0].Result.Duplicate, true)
		assert.Equal(t, outcomes[1].Result.Row.After, Account{Entries: 2, Cents: 40})
	})
}

// A rival creates the record during the pause, after which the source no longer has the key.
func TestLoadedStates_ARetryOfLoadFindsANewRecord(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l, loads := newLedger(t, newTable(), outbox.Config{}), 0
		rival := l

		l.write = outbox.StartFrom(l.write, func(context.Context, string) (Account, error) {
			loads++
			if loads == 1 {
				rival.mustCall(Payment{ID: "deposit", Cents: 100})
				return Account{}, errThrottled
			}
			return Account{}, nil
		})

		assert.Equal(t, l.mustCall(Payment{ID: "a", Cents: -60})[0].Result.Row.After, Account{Entries: 2, Cents: 40})
	})
}
