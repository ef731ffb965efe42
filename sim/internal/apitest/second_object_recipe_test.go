package apitest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// The kit passes the recipe of docs/own-store.md, "If the view is a second object". The tests in this file check what its
// callers are told, which the kit leaves open.
var secondObjectRecipe = projected.WholeRecord(commit, roster.pending, thenTryToClear(writeWholeUntilCurrent))

// The requests of one input, in order.
const (
	readsRecord = iota + 1
	commitsRecord
	readsView
	writesView
	clearsMarker
)

// interrupted returns a handle on b whose nth request is made by interrupt.
func interrupted(b *bucket, nth int, interrupt func(request func() error) error) *bucket {
	requests := 0
	return b.handle(func(ctx context.Context, apply func()) error {
		request := func() error { return b.request(ctx, apply) }

		requests++
		if requests == nth {
			return interrupt(request)
		}
		return request()
	})
}

// ahead returns an interruption that calls other before its request.
func ahead(other func()) func(request func() error) error {
	return func(request func() error) error {
		other()
		return request()
	}
}

func enrolWithStatus(t *testing.T, b *bucket, name string, want projected.Status) {
	t.Helper()
	outcomes, err := secondObjectRecipe.Provide(b).Call(t.Context(), "choir", []string{name})
	assert.Must(t, err)
	assert.Equal(t, outcomes[0].Status, want)
}

func enrolWithoutProjecting(t *testing.T, b *bucket, name string) roster {
	t.Helper()
	assert.Must(t, assert.Err(commit.Provide(b).Call(t.Context(), "choir", []string{name})))
	return assert.Value(readRoster(b, t.Context(), "choir"))
}

func resumeChoir(t *testing.T, b *bucket) {
	t.Helper()
	assert.Must(t, assert.Err(secondObjectRecipe.Provide(b).Resume(t.Context(), "choir")))
}

func wantSettledChoir(t *testing.T, b *bucket, names ...string) {
	t.Helper()
	r := assert.Value(readRoster(b, t.Context(), "choir"))

	assert.Equal(t, r.Dirty, false)
	assert.EqualSlices(t, r.Names, names)
	assert.EqualSlices(t, assert.Value(readWhole(b, t.Context(), "choir")), names)
}

func TestASecondObjectOutlastsATimeoutOfEachRequest(t *testing.T) {
	t.Parallel()
	for nth := readsRecord; nth <= clearsMarker; nth++ {
		for _, arrives := range []bool{false, true} {
			b := newBucket()
			timeOut := func(request func() error) error {
				if arrives {
					assert.Must(t, request())
				}
				return context.DeadlineExceeded
			}

			enrolWithStatus(t, interrupted(b, nth, timeOut), "ann", projected.Projected)
			wantSettledChoir(t, b, "ann")
		}
	}
}

func TestASlowProjectionKeepsANewerSecondObject(t *testing.T) {
	t.Parallel()
	for nth := readsView; nth <= clearsMarker; nth++ {
		b := newBucket()
		overtake := ahead(func() { enrolWithStatus(t, b, "bob", projected.Projected) })

		enrolWithStatus(t, interrupted(b, nth, overtake), "ann", projected.Projected)
		wantSettledChoir(t, b, "ann", "bob")
	}
}

func TestAProjectionOfASecondObjectOutlastsAnOlderOne(t *testing.T) {
	t.Parallel()
	b := newBucket()
	older := enrolWithoutProjecting(t, b, "ann")
	newer := enrolWithoutProjecting(t, b, "bob")
	writeOlder := ahead(func() { assert.Must(t, writeWhole(b, t.Context(), "choir", older)) })

	overtaken := interrupted(b, writesView-commitsRecord, writeOlder) // It only projects.
	assert.Must(t, assert.Err(secondObjectRecipe.Project(overtaken, t.Context(), "choir", newer)))
	wantSettledChoir(t, b, "ann", "bob")
}

// Another process commits just before the first one clears the marker, and dies.
func TestASecondObjectLeavesTheMarkerOfALaterCommit(t *testing.T) {
	t.Parallel()
	b := newBucket()
	commitLater := ahead(func() { enrolWithoutProjecting(t, b, "bob") })

	enrolWithStatus(t, interrupted(b, clearsMarker, commitLater), "ann", projected.Projected)
	assert.Equal(t, assert.Value(readRoster(b, t.Context(), "choir")).Dirty, true)

	resumeChoir(t, b)
	wantSettledChoir(t, b, "ann", "bob")
}

func TestTheNextProcessFinishesASecondObject(t *testing.T) {
	t.Parallel()
	for nth := readsView; nth <= clearsMarker; nth++ {
		b := newBucket()
		crash := ahead(func() { panic("crash") })

		enrolWithStatus(t, interrupted(b, nth, crash), "ann", projected.Committed)

		resumeChoir(t, b)
		wantSettledChoir(t, b, "ann")
	}
}

// No request fails, but the processes get into each other's way at the view and at the marker.
func TestCallersOfThreeProcessesGetProjected(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const processes, names = 3, 300
		b := newBucket()
		oneWay := func() { time.Sleep(40*time.Millisecond + rand.N(20*time.Millisecond)) }
		distant := func(ctx context.Context, apply func()) error {
			oneWay()
			defer oneWay()
			return b.request(ctx, apply)
		}

		// A conflict must not use up the retries of a projection, so there are as few as can be.
		impatient := secondObjectRecipe
		impatient.Retry = schedule.Recurs(0)
		impatient.Fold.Retry = schedule.Exponential(20 * time.Millisecond).Capped(time.Second).Jittered().And(schedule.Recurs(20))

		var callers sync.WaitGroup
		for process := range processes {
			config := ferry.Config{Linger: 600 * time.Millisecond, Values: ferry.NoValues}
			lanes := ferry.PerKey(config, func(string) string { return "choir" }, impatient.Provide(b.handle(distant)).Call)
			defer lanes.Close(t.Context())

			for n := range names {
				callers.Go(func() {
					time.Sleep(rand.N(30 * time.Second))
					name := fmt.Sprint(process, "-", n)

					outcome, err := lanes.Submit(t.Context(), name)
					assert.NoError(t, err)
					assert.Equal(t, outcome.Status, projected.Projected)
					assert.Equal(t, slices.Contains(assert.Value(readWhole(b, t.Context(), "choir")), name), true)
				})
			}
		}
		callers.Wait()

		// No sweeper runs, so it is the projection of the last commit that has cleared the marker.
		r := assert.Value(readRoster(b, t.Context(), "choir"))
		assert.Equal(t, len(r.Names), processes*names)
		wantSettledChoir(t, b, r.Names...)
	})
}
