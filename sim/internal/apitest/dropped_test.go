package apitest_test

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// shortRoster is a roster that keeps only the names whose rows wait.
type shortRoster struct {
	roster
	found []string
}

// dropping is the pipeline of a shortRoster. Its zero value is correct, and drops the rows when it clears the flag.
type dropping struct {
	inCommit bool // The next commit drops them instead.
	locks    bool // The store consults its context under a lock.
	embedded bool // The store ignores its context.
	latency  time.Duration

	rowsFirst, ignoresFound, dropsWaiting, clearsUnfenced, putsExtra, lookUpHidesAll bool
	// These hide the error of a lost connection.
	readHides, lookUpHides, lookUpInvents bool
}

func (d dropping) read(b *bucket, ctx context.Context, key string) (shortRoster, error) {
	r, err := readRoster(b, ctx, key)
	if d.readHides {
		err = endedContext(ctx)
	}
	return shortRoster{roster: r}, err
}

func (d dropping) readFor(b *bucket, ctx context.Context, key string, names []string) (shortRoster, error) {
	if d.rowsFirst {
		found, rowsErr := readRows(b, ctx, key)
		r, err := readRoster(b, ctx, key)
		return shortRoster{r, found}, errors.Join(rowsErr, err)
	}

	r, err := readRoster(b, ctx, key)
	found, rowsErr := readRows(b, ctx, key)
	if rowsErr != nil && d.lookUpInvents {
		found = names
	}
	if d.lookUpHides || d.lookUpInvents {
		rowsErr = endedContext(ctx)
	}
	if d.lookUpHidesAll {
		rowsErr = nil
	}
	return shortRoster{r, found}, errors.Join(err, rowsErr)
}

func (d dropping) step(r shortRoster, name string) (shortRoster, int, bool) {
	if slices.Contains(r.Names, name) || slices.Contains(r.found, name) && !d.ignoresFound {
		return r, 0, false
	}

	if !r.Dirty || d.dropsWaiting {
		r.Names = nil
	}
	r.roster, _, _ = enrol(r.roster, name)
	return r, 0, true
}

func (dropping) write(b *bucket, ctx context.Context, key string, read, next shortRoster) (shortRoster, error) {
	stored, err := writeRoster(b, ctx, key, read.roster, next.roster)
	return shortRoster{roster: stored}, err
}

func (dropping) missing(b *bucket, ctx context.Context, key string, r shortRoster) ([]string, error) {
	return missingRows(b, ctx, key, r.roster)
}

func (d dropping) put(b *bucket, ctx context.Context, key string, names []string) []error {
	if present, _ := readRows(b, ctx, key); d.putsExtra && len(present) > 50 {
		putRows(b, ctx, key, []string{"nobody's"})
	}
	return putRows(b, ctx, key, names)
}

func (d dropping) clear(b *bucket, ctx context.Context, key string, r shortRoster) error {
	if d.clearsUnfenced {
		r, _ = d.read(b, ctx, key)
	}
	if !d.inCommit {
		r.Names = nil
	}
	return clearFlag(b, ctx, key, r.roster)
}

func (d dropping) open(*testing.T) *bucket {
	b := newBucket()
	if d.embedded {
		b.send = func(_ context.Context, apply func()) error {
			apply()
			return nil
		}
	}
	if d.latency > 0 {
		b.send = sendAfter(d.latency)
	}
	if d.locks {
		var mu sync.Mutex
		b.send = func(ctx context.Context, apply func()) error {
			mu.Lock()
			defer mu.Unlock()
			return sendUnlessEnded(ctx, apply)
		}
	}
	return b
}

func (d dropping) kit() *sim.Kit[*bucket, *backends.Error, string, string, string, shortRoster, int] {
	commit := fold.New[*backends.Error](nameID, d.read, d.step, d.write, schedule.Stop()).For(d.readFor)
	rows := func(r shortRoster) iter.Seq2[string, string] { return r.rows() }

	kit := sim.ForRows(commit, shortRoster.pending, rows, d.missing, d.put, d.clear)
	fillIn(kit)
	kit.Open, kit.View, kit.PendingKeys = d.open, readRows, pendingRosters
	kit.Log = func(r shortRoster) []string { return r.Names }
	return kit
}

func (d dropping) testInRealTime(t *testing.T) {
	kit := d.kit()
	kit.VirtualTime = false
	kit.Test(t)
}

func TestARecordMayDropItsWrittenRows(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	t.Run("when it is cleared", dropping{}.kit().Test)
	t.Run("in the next commit", dropping{inCommit: true}.kit().Test)
	t.Run("under a lock", dropping{locks: true}.kit().Test)
	t.Run("under a lock in real time", dropping{locks: true}.testInRealTime)
}

func TestRecordsThatDropRowsWronglyFail(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	const order = "committed a second time.*must read the record first"
	tests := []struct {
		name, want string
		test       func(*testing.T)
	}{
		{"the rows are read first", order, dropping{rowsFirst: true}.kit().Test},
		{"the rows are read first in real time", order, dropping{rowsFirst: true}.testInRealTime},
		{"the rows are read first and dropped late", order, dropping{rowsFirst: true, inCommit: true}.kit().Test},
		{"the rows are read first without a context", order, dropping{rowsFirst: true, embedded: true}.kit().Test},
		{"the step ignores the rows", "is still a duplicate", dropping{ignoresFound: true}.kit().Test},
		{"waiting rows are dropped", "the step keeps only 1 IDs", dropping{dropsWaiting: true}.kit().Test},
		{"clear has no fence", "a stale projection is refused", dropping{clearsUnfenced: true}.kit().Test},
		{"a row has no entry", "after the put.*nobody's", dropping{putsExtra: true}.kit().Test},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { mustFailWith(t, test.test, test.want) })
	}
}
