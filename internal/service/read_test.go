package service_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

// openTrimmed returns a bank whose key "a" has the IDs "0" to "5", of which the first two are trimmed.
func (db *database) openTrimmed() bank {
	b := db.open()
	b.submitAll(deposits("a", numbers(6)...))
	b.trim("a", 2)
	return b
}

func offsetsOf(rows []envelope.Row) (offsets []int64) {
	for _, row := range rows {
		offsets = append(offsets, row.Pos)
	}
	return offsets
}

func TestPagesOfAHistoryInBothDirections(t *testing.T) {
	run(t, func(db *database) {
		b := db.openTrimmed()

		for _, test := range []struct {
			offset       int64
			limit        int
			from, before []int64
		}{
			{0, 2, []int64{2, 3}, nil},
			{3, 1, []int64{3}, []int64{2}},
			{4, 3, []int64{4, 5}, []int64{3, 2}},
			{5, 2, []int64{5}, []int64{4, 3}},
			{3, math.MaxInt, []int64{3, 4, 5}, []int64{2}},
			{math.MaxInt64, 2, nil, []int64{5, 4}},
		} {
			rows, err := b.History(db.Context(), "a", test.offset, test.limit)
			assert.NoError(db, err)
			assert.EqualSlices(db, offsetsOf(rows), test.from)

			rows, err = b.HistoryBefore(db.Context(), "a", test.offset, test.limit)
			assert.NoError(db, err)
			assert.EqualSlices(db, offsetsOf(rows), test.before)
		}

		assert.ErrorIs(db, assert.Err(b.History(db.Context(), "a", -1, 1)), service.ErrInvalid)
		assert.ErrorIs(db, assert.Err(b.History(db.Context(), "a", 0, 0)), service.ErrInvalid)
		assert.ErrorIs(db, assert.Err(b.History(db.Context(), "", 0, 1)), service.ErrInvalid)
	})
}

func TestAPageIsFullDespiteATrimDuringItsRead(t *testing.T) {
	run(t, func(db *database) {
		b := db.openTrimmed()
		db.once(bankName, opEntries, func() error { return assert.Err(db.logs(bankName).Trim(db.Context(), "a", 3)) })

		rows, err := b.History(db.Context(), "a", 0, 2)
		assert.Must(db, err)
		assert.EqualSlices(db, offsetsOf(rows), []int64{3, 4})
	})
}

func TestLookupFindsStoredAndTrimmedIDs(t *testing.T) {
	run(t, func(db *database) {
		b := db.openTrimmed()

		for id, want := range map[string]struct {
			found, hasEntry bool
			offset          int64
		}{"1": {true, false, 1}, "3": {true, true, 3}, "unknown": {}} {
			row, found, err := b.Lookup(db.Context(), "a", id)
			assert.Must(db, err)
			assert.Equal(db, found, want.found)
			assert.Equal(db, row.Entry != nil, want.hasEntry)
			assert.Equal(db, row.Pos, want.offset)
		}

		_, _, err := b.Lookup(db.Context(), "a", "")
		assert.ErrorIs(db, err, service.ErrInvalid)
	})
}

func TestStateComesFromTheStoreWithTheNextOffset(t *testing.T) {
	run(t, func(db *database) {
		b := db.openTrimmed()
		db.open().apply("a", change{Add: 10})

		state, next, err := b.State(db.Context(), "a")
		assert.Must(db, err)
		assert.DeepEqual[any](db, state, account{Balance: 16})
		assert.Equal(db, next, 7)
		assert.DeepEqual(db, b.account("unknown"), account{})
	})
}

func TestReadsRetryAndThenReportAnOutage(t *testing.T) {
	history := func(b bank) error { return assert.Err(b.History(b.db.Context(), "a", 0, 1)) }

	for op, read := range map[string]func(bank) error{
		opMarks:   history,
		opEntries: history,
		opRead: func(b bank) error {
			_, _, err := b.State(b.db.Context(), "a")
			return err
		},
		opLookup: func(b bank) error {
			_, _, err := b.Lookup(b.db.Context(), "a", "3")
			return err
		},
	} {
		runCase(t, op, func(db *database) {
			b := db.openTrimmed()

			db.failOnce(bankName, op)
			assert.NoError(db, read(b))

			db.fail(bankName, op)
			assert.ErrorIs(db, read(b), errAway)
		})
	}
}

func TestKeysOmitDeletedKeys(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		for _, key := range []string{"a1", "a2", "a3", "a4", "a5", "b1"} {
			b.apply(key, change{Add: 1})
		}
		b.delete("a3")

		var keys []string
		for key, err := range b.Keys(db.Context()) {
			assert.Must(db, err)
			keys = append(keys, key)
		}
		slices.Sort(keys)
		assert.EqualSlices(db, keys, []string{"a1", "a2", "a4", "a5", "b1"})

		db.failOnce(bankName, opRead)
		for limit, want := range map[int][]string{2: {"a2", "a4"}, 9: {"a2", "a4", "a5"}} {
			page, err := b.ListKeys(db.Context(), "a", "a1", limit)
			assert.Must(db, err)
			assert.EqualSlices(db, page, want)
		}
		assert.ErrorIs(db, assert.Err(b.ListKeys(db.Context(), "", "", 0)), service.ErrInvalid)

		db.fail(bankName, opList)
		_, err := b.ListKeys(db.Context(), "", "", 1)
		assert.ErrorIs(db, err, errAway)
		assert.Equal(db, errors.Is(err, service.ErrInvalid), false)
	})
}

// follower is a running call of Follow for the key "a".
type follower struct {
	rows chan envelope.Row
	done chan error
}

func (b bank) follow(ctx context.Context, from int64) follower {
	rows := make(chan envelope.Row, 1000)
	yield := func(row envelope.Row) bool {
		rows <- row
		return true
	}
	return follower{rows, background(func() error { return b.Follow(ctx, "a", from, yield) })}
}

// got returns the offsets of the rows since the last call.
func (f follower) got() (offsets []int64) {
	for len(f.rows) > 0 {
		offsets = append(offsets, (<-f.rows).Pos)
	}
	return offsets
}

func TestFollowYieldsOwnCommitsAtOnceAndOthersAfterAPoll(t *testing.T) {
	run(t, func(db *database) {
		b := db.openTrimmed()
		ctx, cancel := context.WithCancel(db.Context())
		f := b.follow(ctx, 4)
		assert.EqualSlices(db, f.got(), []int64{4, 5})

		b.apply("a", change{Add: 1})
		assert.EqualSlices(db, f.got(), []int64{6})

		db.open().apply("a", change{Add: 1})
		sleep(time.Second)
		assert.EqualSlices(db, f.got(), []int64{7})

		cancel()
		assert.ErrorIs(db, <-f.done, context.Canceled)
	})
}

func TestFollowReadsBeyondAPageAndStopsWhenAskedTo(t *testing.T) {
	run(t, func(db *database) {
		db.writeDeposits(258, envelope.Head{State: "{}"}, 0)
		b := db.open()

		var next int64
		done := background(func() error {
			return b.Follow(db.Context(), "a", 0, func(row envelope.Row) bool {
				assert.Equal(db, row.Pos, next)
				next++
				return row.Pos < 256
			})
		})
		assert.Equal(db, len(done), 1)
		assert.NoError(db, <-done)
		assert.Equal(db, next, 257)
	})
}

func TestFollowSkipsTheGapOfADeletionButNotOfATrim(t *testing.T) {
	run(t, func(db *database) {
		b := db.openTrimmed()
		assert.ErrorIs(db, <-b.follow(db.Context(), 1).done, service.ErrTrimmed)
		assert.ErrorIs(db, <-b.follow(db.Context(), -1).done, service.ErrInvalid)

		f := b.follow(db.Context(), 5)
		other := db.open()
		other.apply("a", change{Add: 1})
		other.delete("a")
		sleep(time.Second)
		assert.EqualSlices(db, f.got(), []int64{5, 7})

		b.close()
		assert.ErrorIs(db, <-f.done, ferry.ErrClosed)
	})
}

func TestFollowNoticesThatItsLogWasRemoved(t *testing.T) {
	for name, test := range map[string]struct {
		later time.Duration
		ids   []string
	}{
		"a shorter log": {0, []string{"1"}},
		"another ID":    {0, []string{"1", "other", "3"}},
		"another time":  {time.Millisecond, []string{"1", "2", "3"}},
	} {
		runCase(t, name, func(db *database) {
			b := db.open()
			b.submitAll(deposits("a", "1", "2"))
			f := b.follow(db.Context(), 0)
			atEnd := b.follow(db.Context(), 2)

			db.purge("a")
			sleep(test.later)
			b.submitAll(deposits("a", test.ids...))
			sleep(0)

			assert.EqualSlices(db, f.got(), []int64{0, 1})
			assert.Equal(db, len(f.done), 1)
			assert.Equal(db, len(atEnd.got()), 0)
			b.close()
			assert.ErrorContains(db, <-f.done, "the log was removed")
			assert.ErrorContains(db, <-atEnd.done, "the log was removed")
		})
	}
}

func TestFollowWaitsForAFutureOffsetUnlessKeysAreRemoved(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		waiting := b.follow(db.Context(), 2)
		b.submitAll(deposits("a", numbers(3)...))
		sleep(0)
		assert.EqualSlices(db, waiting.got(), []int64{2})

		b = db.open(removing)
		atEnd, beyond := b.follow(db.Context(), 3), b.follow(db.Context(), 4)
		b.apply("a", change{Add: 1})
		assert.EqualSlices(db, atEnd.got(), []int64{3})

		b.close()
		assert.ErrorIs(db, <-beyond.done, service.ErrTrimmed)
	})
}
