package projected_test

// These tests run the worked examples of this package's comments, of docs/views.md and of docs/logs.md.
// If a number changes here, change it there too.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// bankWith100 returns a bank in which Ann's account and the index both have 100, at version 7.
func bankWith100() *Bank {
	return &Bank{
		accounts: map[string]Account{"ann": {Version: 7, Balance: 100}},
		index:    map[string]Document{"ann": {Version: 7, Balance: 100}},
	}
}

// commitOnly commits a deposit for Ann, as a process does that then crashes or stalls. It returns the record.
func commitOnly(t *testing.T, b *Bank, cents int) Account {
	t.Helper()
	mustCall(t, depositCommit.Provide(b).Call, "ann", []Deposit{{fmt.Sprint(cents), cents}})
	return b.accounts["ann"]
}

func wantAnn(t *testing.T, b *Bank, inIndex int, pending bool) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()

	assert.Equal(t, b.index["ann"].Balance, inIndex)
	assert.Equal(t, b.accounts["ann"].Pending(), pending)
}

func TestDocsACrashBetweenTheWritesNeedsASweeper(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := bankWith100()
		committed := commitOnly(t, b, 50)
		assert.Equal(t, committed.Version, 8)

		pass(24 * time.Hour)
		wantAnn(t, b, 100, true)

		sweep(t, projected.NewSweeper(depositWrite, b, (*Bank).PendingKeys))
		pass(time.Second)
		wantAnn(t, b, 150, false)
	})
}

func TestDocsTheNextBatchOrADuplicateFinishesTheView(t *testing.T) {
	t.Parallel()
	for next, want := range map[Deposit]int{{"20", 20}: 170, {"50", 50}: 150} {
		b := bankWith100()
		commitOnly(t, b, 50)

		mustCall(t, depositWrite.Provide(b).Call, "ann", []Deposit{next})
		wantAnn(t, b, want, false)
	}
}

func TestDocsAStepThatForgetsTheMarkerLeavesTheViewStale(t *testing.T) {
	t.Parallel()
	forgetful := depositWrite
	forgetful.Fold.Step = func(a Account, d Deposit) (Account, int, bool) {
		a.Balance += d.Cents
		return a, 0, true
	}
	b := bankWith100()

	outcomes := mustCall(t, forgetful.Provide(b).Call, "ann", []Deposit{{"a", 50}})
	assert.Equal(t, outcomes[0].Status, projected.Projected)
	wantAnn(t, b, 100, false)
}

func TestDocsTheSameUpdateTwice(t *testing.T) {
	t.Parallel()
	adding := func(b *Bank, _ context.Context, name string, _ Account) error {
		b.index[name] = Document{Balance: b.index[name].Balance + 50}
		return nil
	}
	setting := func(b *Bank, ctx context.Context, name string, a Account) error {
		return b.indexIfNewer(ctx, name, a.Version, a.Balance)
	}

	for want, writeView := range map[int]func(*Bank, context.Context, string, Account) error{200: adding, 150: setting} {
		b := bankWith100()
		crashing := projected.WholeRecord(depositCommit, Account.Pending, writeView).Provide(b) // It clears no marker.

		mustCall(t, crashing.Call, "ann", []Deposit{{"a", 50}})
		mustResume(t, crashing.Resume, "ann")
		wantAnn(t, b, want, true)
	}
}

func TestDocsALateUpdateDoesNotOverwriteANewerView(t *testing.T) {
	t.Parallel()
	b := bankWith100()
	late := commitOnly(t, b, 50)
	mustCall(t, depositWrite.Provide(b).Call, "ann", []Deposit{{"b", 20}})
	assert.Equal(t, b.index["ann"], Document{Version: 9, Balance: 170})

	assert.Must(t, b.Project(t.Context(), "ann", late))
	wantAnn(t, b, 170, false)

	// Without the condition, nothing repairs the index.
	b.index["ann"] = Document{Version: late.Version, Balance: late.Balance}
	mustResume(t, depositWrite.Provide(b).Resume, "ann")
	wantAnn(t, b, 150, false)
}

func TestDocsALateUpdateDoesNotClearALaterMarker(t *testing.T) {
	t.Parallel()
	for _, conditional := range []bool{true, false} {
		b := bankWith100()
		late := commitOnly(t, b, 50)
		later := commitOnly(t, b, 20)

		assert.Must(t, b.Project(t.Context(), "ann", late))
		wantAnn(t, b, 150, true)

		want := 170
		if !conditional {
			assert.Must(t, b.clearIfUnchanged(t.Context(), "ann", later.Version))
			want = 150
		}
		mustResume(t, depositWrite.Provide(b).Resume, "ann")
		wantAnn(t, b, want, false)
	}
}

func TestDocsAStaleReadReportsAFalseProjected(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := bankWith100()
		b.indexDown = true
		replica := b.accounts["ann"]
		lagging := depositWrite
		lagging.Fold.Read = func(*Bank, context.Context, string) (Account, error) { return replica, nil }

		outcomes := mustCall(t, lagging.Provide(b).Call, "ann", []Deposit{{"a", 50}})
		assert.Equal(t, outcomes[0].Status, projected.Projected)
		wantAnn(t, b, 100, true)
	})
}

func TestDocsAProjectionIsTriedTwiceBeforeItsSchedule(t *testing.T) {
	t.Parallel()
	for retries, want := range map[int]int{0: 2, 3: 5} {
		tries := 0
		down := projected.WholeRecord(depositCommit, Account.Pending, func(*Bank, context.Context, string, Account) error {
			tries++
			return errors.New("down")
		})
		down.Retry = schedule.Recurs(retries)

		outcomes := mustCall(t, down.Provide(bankWith100()).Call, "ann", []Deposit{{"a", 50}})
		assert.Equal(t, outcomes[0].Status, projected.Committed)
		assert.Equal(t, tries, want)
	}
}

func TestDocsTheCommitLeavesAReserve(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tests := map[time.Duration]time.Duration{0: 22500 * time.Millisecond, time.Minute: 15 * time.Second}
		for reserve, want := range tests {
			w := depositWrite
			w.Reserve = reserve
			w.Fold.Read = func(b *Bank, ctx context.Context, name string) (Account, error) {
				deadline, _ := ctx.Deadline()
				assert.Equal(t, time.Until(deadline), want)
				return b.Read(ctx, name)
			}

			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			_, err := w.Provide(bankWith100()).Call(ctx, "ann", []Deposit{{"a", 50}})
			cancel()
			assert.Must(t, err)
		}
	})
}

// waitBehindEightHangingKeys returns how long a healthy key waits for its visit.
func waitBehindEightHangingKeys(t *testing.T, isolate bool) time.Duration {
	s := newStore()
	for i := range 8 {
		s.add(fmt.Sprint("hangs", i), "a")
	}
	s.add("works", "a") // The store lists it last.

	visited := make(chan struct{})
	w := projected.WholeRecord(commit(0), record.pending, func(s *store, ctx context.Context, key string, r record) error {
		if key != "works" {
			<-ctx.Done()
			return ctx.Err()
		}
		defer close(visited)
		return s.Project(ctx, key, r)
	})
	sweeper := projected.NewSweeper(w, s, (*store).PendingKeys)
	sweeper.Isolate = isolate

	began := time.Now()
	stop := sweep(t, sweeper)
	defer stop()

	<-visited
	return time.Since(began)
}

func TestDocsEightHangingKeysDelayTheOthersUnlessIsolated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		assert.Equal(t, waitBehindEightHangingKeys(t, false), time.Minute)
		assert.Equal(t, waitBehindEightHangingKeys(t, true), 250*time.Millisecond)
	})
}

func TestDocsEightVisitsOf100msFinish80KeysASecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		for i := range 200 {
			s.add(fmt.Sprint(i), "a")
		}

		var finished atomic.Int64
		w := projected.WholeRecord(commit(0), record.pending, func(s *store, ctx context.Context, key string, r record) error {
			time.Sleep(100 * time.Millisecond)
			finished.Add(1)
			return s.Project(ctx, key, r)
		})
		sweep(t, projected.NewSweeper(w, s, (*store).PendingKeys))

		pass(time.Second)
		assert.Equal(t, finished.Load(), 80)
	})
}

func TestDocsABackgroundViewOfABusyKey(t *testing.T) {
	t.Parallel()

	// entriesInView commits every 10 ms for five seconds, beside a sweeper whose view takes 50 ms.
	entriesInView := func(t *testing.T, project func(*store, context.Context, string, record) error) int {
		s := newStore()
		w := projected.WholeRecord(commit(0), record.pending, func(s *store, ctx context.Context, key string, r record) error {
			time.Sleep(50 * time.Millisecond)
			return project(s, ctx, key, r)
		})
		stop := sweep(t, projected.NewSweeper(w, s, (*store).PendingKeys))
		defer stop()

		for i := range 500 {
			s.add("k", fmt.Sprint(i))
			pass(10 * time.Millisecond)
		}
		return len(s.shown("k"))
	}
	inTwoWrites := func(s *store, ctx context.Context, key string, r record) error {
		s.mu.Lock()
		s.views[key] = r.log
		s.mu.Unlock()

		_ = s.Clear(ctx, key, r) // A conflict is no failure.
		return nil
	}

	synctest.Test(t, func(t *testing.T) {
		assert.Equal(t, entriesInView(t, (*store).Project), 0)
		assert.Equal(t, entriesInView(t, inTwoWrites) >= 400, true)
	})
}

func TestDocsParkingNeedsBothTheTriesAndTheAge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBank()
		view := failingAt(1, failure.New("too long"), new([]int64))
		w := summing(0, view)
		mustCall(t, w.Provide(b).Call, "ann", postings(0, 3))

		sweeper := projected.NewSweeper(w, b, view.PendingKeys)
		sweeper.Park = projected.Park{Tries: 5, Age: time.Hour}
		sweeper.Every = schedule.Spaced(20 * time.Second)
		sweep(t, sweeper)

		parkedAfter := func(d time.Duration) int64 {
			pass(d)
			lag, err := view.Lag(b, t.Context())
			assert.Must(t, err)
			return lag.Parked
		}
		assert.Equal(t, parkedAfter(59*time.Minute), 0)
		assert.Equal(t, parkedAfter(time.Hour), 1)
	})
}

// failingAt returns a Tail whose row at one offset fails with err. It appends the other rows' offsets to *written.
func failingAt(offset int64, err error, written *[]int64) projected.LogView[*bank, string, string, txLog] {
	return projected.Tail("statement", func(_ *bank, _ context.Context, _ string, rows []backends.At[string, int]) []error {
		errs := make([]error, len(rows))
		for i, row := range rows {
			if row.Pos == offset {
				errs[i] = err
			} else {
				*written = append(*written, row.Pos)
			}
		}
		return errs
	})
}

func TestDocsOnlyAPermanentErrorSkipsAnEntry(t *testing.T) {
	t.Parallel()
	const p, c = projected.Projected, projected.Committed
	tooLong := failure.New("too long")
	tests := map[string]struct {
		view projected.LogView[*bank, string, string, txLog]
		want []projected.Status
	}{
		"permanent": {failingAt(1, tooLong, new([]int64)), []projected.Status{p, c, p}},
		"transient": {failingAt(1, errors.New("down"), new([]int64)), []projected.Status{p, c, c}},
		"strict":    {failingAt(1, tooLong, new([]int64)).Strict(), []projected.Status{p, c, c}},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got []projected.Status
			for _, o := range mustCall(t, summing(0, test.view).Provide(newBank()).Call, "ann", postings(0, 3)) {
				got = append(got, o.Status)
			}
			assert.EqualSlices(t, got, test.want)
		})
	}
}

func TestDocsABatchDeliversFourPagesOfABacklog(t *testing.T) {
	t.Parallel()
	b := newBank()
	mustCall(t, keep.Fold.Provide(b).Call, "ann", postings(0, 5000))

	outcomes := mustCall(t, keep.Provide(b).Call, "ann", postings(5000, 5001))
	assert.Equal(t, outcomes[0].Status, projected.Committed)
	assert.ErrorIs(t, outcomes[0].Err, projected.ErrBehind)
	assert.Equal(t, len(b.statements["ann"]), 1024)
}

func TestDocsRateSpreadsABackfill(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBank()
		for page := range slices.Chunk(postings(0, 10_000), 1000) {
			mustCall(t, keep.Fold.Provide(b).Call, "ann", page)
		}

		sweeper := projected.NewSweeper(keep, b, statement.PendingKeys)
		sweeper.Rate = 1000
		sweep(t, sweeper)

		pendingAfter := func(d time.Duration) int64 {
			pass(d)
			lag, err := statement.Lag(b, t.Context())
			assert.Must(t, err)
			return lag.Pending
		}
		assert.Equal(t, pendingAfter(8*time.Second), 1)
		assert.Equal(t, pendingAfter(3*time.Second), 0)
	})
}

func TestDocsReplacingAView(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var inCents, inEuros []int64
		old := failingAt(-1, nil, &inCents)
		replacement := projected.Tail("statement@2", func(_ *bank, _ context.Context, _ string, rows []backends.At[string, int]) []error {
			for _, row := range rows {
				inEuros = append(inEuros, row.Pos)
			}
			return make([]error, len(rows))
		})
		b := newBank()
		mustCall(t, summing(0, old).Provide(b).Call, "ann", postings(0, 3))

		// Callers wait for the old view alone, while a sweeper backfills the new view.
		stop := sweep(t, projected.NewSweeper(summing(0, replacement), b, replacement.PendingKeys))
		mustCall(t, summing(0, old).Provide(b).Call, "ann", postings(3, 4))
		pass(2 * time.Second)
		stop()
		assert.EqualSlices(t, inEuros, []int64{0, 1, 2, 3})

		// Callers wait for both views, and then for the new view alone.
		mustCall(t, summing(0, projected.Views(old, replacement)).Provide(b).Call, "ann", postings(4, 5))
		mustCall(t, summing(0, replacement).Provide(b).Call, "ann", postings(5, 6))
		assert.EqualSlices(t, inCents, []int64{0, 1, 2, 3, 4})
		assert.EqualSlices(t, inEuros, []int64{0, 1, 2, 3, 4, 5})
	})
}

func TestDocsRowsFailOneByOne(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = script(refused, "put b 1")

	got, err := perRow(3).Provide(s).Call(t.Context(), "k", []string{"a", "b", "c"})
	wantOutcomes(t, got, err, "projected 0", "committed 1: refused", "projected 2")

	s.take()
	mustResume(t, perRow(3).Provide(s).Resume, "k")
	wantOps(t, s, "read", "missing", "put b", "clear")
}

func TestDocsARivalsInputWithTheSameIDCanLeaveAFalseRejection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		logs := memory.NewLog[string, int, string, int]()
		rival := summingLogs(logs, posting.ident)
		mustCall(t, rival.Call, "ann", []posting{{"opening", 100}})

		overtake := func() { mustCall(t, rival.Call, "ann", []posting{{"a", -10}}) }
		caller := summingLogs(&overtakenLog{logs, overtake}, posting.ident)
		mustCall(t, caller.Call, "ann", []posting{{"a", -80}, {"b", -50}})

		// The withdrawal of 50 was rejected, although the balance was never below 90.
		assert.Equal(t, assert.Value(logs.Read(t.Context(), "ann")).State, 90)
	})
}
