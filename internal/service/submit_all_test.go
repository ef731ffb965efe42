package service_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
)

// deposits returns a request for each ID, which adds 1 to key.
func deposits(key string, ids ...string) (requests []service.Request) {
	for _, id := range ids {
		requests = append(requests, service.Request{Key: key, ID: id, Command: change{Add: 1}})
	}
	return requests
}

// numbers returns the first n numbers as IDs.
func numbers(n int) (ids []string) {
	for i := range n {
		ids = append(ids, strconv.Itoa(i))
	}
	return ids
}

func (b bank) submitAll(requests []service.Request) []error {
	_, errs := b.SubmitAll(b.db.Context(), requests)
	return errs
}

func (db *database) ids(key string) (ids []string) {
	for _, row := range db.rows(key) {
		ids = append(ids, row.ID)
	}
	return ids
}

func wantErrors(t assert.T, got []error, want ...error) {
	t.Helper()

	if !slices.EqualFunc(got, want, errors.Is) {
		t.Errorf("got errors %v, want %v", got, want)
	}
}

func withMaxBatch(size int) option {
	return func(d *service.Definition) { d.Lanes.MaxBatch = size }
}

func TestSubmitAllReturnsEachResultAtItsIndex(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		requests := slices.Concat(deposits("a", "1"), deposits("b", "2"), deposits("a", "3", "1", "4"), deposits("b", "5"))
		requests[2].Command = change{Add: -9}

		results, errs := b.SubmitAll(db.Context(), requests)
		assert.Must(db, errors.Join(errs...))
		for i, offset := range []int64{0, 0, 1, 0, 2, 1} {
			assert.Equal(db, results[i].Row.ID, requests[i].ID)
			assert.Equal(db, results[i].Row.Pos, offset)
		}
		assert.Equal(db, results[2].Row.Entry.Rejection, string(overdrawn))
		assert.Equal(db, len(b.submitAll(nil)), 0)
	})
}

func TestAFailedRequestSkipsTheRestOfItsKeyOnly(t *testing.T) {
	for name, test := range map[string]struct {
		command  any
		maxBatch int
		want     error
	}{
		"invalid":                      {"no command", 0, service.ErrInvalid},
		"invalid at a batch's start":   {"no command", 1, service.ErrInvalid},
		"failed":                       {change{Note: "fail"}, 0, errBroken},
		"failed at the end of a batch": {change{Note: "fail"}, 2, errBroken},
	} {
		runCase(t, name, func(db *database) {
			b := db.open(withMaxBatch(test.maxBatch))
			requests := slices.Concat(deposits("a", "1", "2", "3", "4"), deposits("b", "1"))
			requests[1].Command = test.command

			wantErrors(db, b.submitAll(requests), nil, test.want, service.ErrSkipped, service.ErrSkipped, nil)
			assert.EqualSlices(db, db.ids("a"), []string{"1"})
		})
	}
}

// oneByOne makes the lanes commit each of the [deposits] in a batch of its own.
func oneByOne(d *service.Definition) { d.Lanes.MaxWeight = len(`{"Add":1}`) }

func TestAnOldDuplicateDoesNotHideThatAnEarlierRequestHasFailed(t *testing.T) {
	runCase(t, "in its batch", func(db *database) {
		b := db.open()
		b.submitAll(deposits("a", "old"))

		requests := deposits("a", "failed", "old", "last")
		requests[0].Command = change{Note: "fail"}
		wantErrors(db, b.submitAll(requests), errBroken, nil, service.ErrSkipped)
		assert.EqualSlices(db, db.ids("a"), []string{"old"})
	})

	runCase(t, "in an earlier batch", func(db *database) {
		b := db.open(oneByOne)
		b.submitAll(deposits("a", "old"))

		db.once(bankName, opCommit, func() error { return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid} })
		wantErrors(db, b.submitAll(deposits("a", "failed", "old", "last")), backends.ErrInvalid, nil, service.ErrSkipped)
		assert.EqualSlices(db, db.ids("a"), []string{"old"})
	})
}

func TestRequestsFollowTheirPredecessorsAcrossBatchesAndDuplicates(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(oneByOne)
		b.submitAll(deposits("a", "old", "older"))

		assert.NoError(db, errors.Join(b.submitAll(deposits("a", "older", "1", "old", "2", "3"))...))
		assert.EqualSlices(db, db.ids("a"), []string{"old", "older", "1", "2", "3"})
	})
}

func TestSubmitAllAppliesEachRequestOnceAfterALostResponse(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		db.loseResponse()

		assert.NoError(db, errors.Join(b.submitAll(deposits("a", numbers(3)...))...))
		assert.EqualSlices(db, db.ids("a"), numbers(3))
	})
}

func TestSubmitAllCommitsAKeyInFullBatches(t *testing.T) {
	for _, test := range []struct{ maxBatch, requests, commits int }{{2, 5, 3}, {0, 256, 1}, {0, 257, 2}} {
		runCase(t, strconv.Itoa(test.requests), func(db *database) {
			b := db.open(withMaxBatch(test.maxBatch))

			submit := func() { assert.NoError(db, errors.Join(b.submitAll(deposits("a", numbers(test.requests)...))...)) }
			assert.Equal(db, db.count(opCommit, submit), test.commits)
			assert.EqualSlices(db, db.ids("a"), numbers(test.requests))
		})
	}
}

func TestSubmitAllWaitsForRoomAndLeavesHalfOfTheQueueToOthers(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) { d.Lanes.MaxQueuedPerKey = 4 })
		release := db.hold("a")
		submit := func(id string) chan error {
			return background(func() error { return assert.Err(b.submit("a", id, change{Add: 1})) })
		}

		// The first request is in flight, and the next two fill half of the queue.
		others := []chan error{submit("x"), submit("y"), submit("z")}
		bulk := background(func() error { return errors.Join(b.submitAll(deposits("a", numbers(7)...))...) })
		others = append(others, submit("w"))
		release()

		assert.NoError(db, <-bulk)
		for _, other := range others {
			assert.NoError(db, <-other)
		}
		assert.EqualSlices(db, db.ids("a"), append([]string{"x", "y", "z", "w"}, numbers(7)...))
	})
}

func TestBulkCallsShareALimitOnTheWorkInTheLanes(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(func(d *service.Definition) { d.Lanes.MaxInFlight = 1000 })
		release := db.hold("")

		// Of the 256 slots, a key with 16 requests takes one, and a key with 17 takes two.
		requests := slices.Concat(deposits("one slot", numbers(16)...), deposits("two slots", numbers(17)...))
		for _, key := range numbers(260) {
			requests = append(requests, deposits(key, "1")...)
		}

		var bulk chan error
		commits := db.count(opCommit, func() {
			bulk = background(func() error { return errors.Join(b.submitAll(requests)...) })
		})
		assert.Equal(db, commits, 255)

		ctx, cancel := context.WithCancel(db.Context())
		waiting := background(func() error {
			_, errs := b.SubmitAll(ctx, deposits("cancelled", "1"))
			return errs[0]
		})
		cancel()
		err := <-waiting
		assert.ErrorIs(db, err, context.Canceled)
		assert.Equal(db, ferryError(db, err).Sent, false)

		// Keys that hang stop counting, so that the others get their turn.
		assert.Equal(db, db.count(opCommit, func() { sleep(5 * time.Second) }), 7)

		release()
		assert.Equal(db, len(bulk), 1)
		assert.NoError(db, <-bulk)
	})
}

func TestSubmitAllFailsAfterClose(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.close()

		wantErrors(db, b.submitAll(deposits("a", "1", "2")), ferry.ErrClosed, service.ErrSkipped)
	})
}
