package apitest_test

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// overtaking is the name of the subtest that lets a newer projection overtake an older one.
const overtaking = "at_once:_a_late_projection_leaves_a_newer_view_as_it_is"

type rosterProjection = func(*bucket, context.Context, string, roster) error

// thenClear returns a projection that writes the view, clears the marker, and fails if either write does.
func thenClear(writeView rosterProjection) rosterProjection { return inTurn(writeView, clearFlag) }

// thenTryToClear returns a projection that succeeds once the view is written, even if the record has changed since.
func thenTryToClear(writeView rosterProjection) rosterProjection {
	return func(b *bucket, ctx context.Context, key string, r roster) error {
		if err := writeView(b, ctx, key, r); err != nil {
			return err
		}
		if err := clearFlag(b, ctx, key, r); !errors.Is(err, backends.ErrConflict) {
			return err
		}
		return nil
	}
}

func writeWholeUntilCurrent(b *bucket, ctx context.Context, key string, r roster) error {
	for {
		if err := writeWhole(b, ctx, key, r); !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// overwriteWhole writes the view whatever it holds.
func overwriteWhole(b *bucket, ctx context.Context, key string, r roster) error {
	for {
		view, err := readRoster(b, ctx, wholeView+key)
		if err == nil {
			_, err = writeRoster(b, ctx, wholeView+key, view, roster{Names: r.Names})
		}
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

func overwriteOlderView(b *bucket, ctx context.Context, key string, r roster) error {
	shown, err := readWhole(b, ctx, key)
	if err != nil || len(shown) >= len(r.Names) {
		return err
	}
	return overwriteWhole(b, ctx, key, r)
}

func overwriteIfLatest(b *bucket, ctx context.Context, key string, r roster) error {
	latest, err := readRoster(b, ctx, key)
	if err != nil {
		return err
	}
	if latest.Revision != r.Revision {
		return &backends.Error{Op: "project", Class: backends.ErrConflict}
	}
	return overwriteWhole(b, ctx, key, r)
}

// underLock returns project with a lock around it, which is held while its requests consult their context.
func underLock(project rosterProjection) rosterProjection {
	var mu sync.Mutex
	return func(b *bucket, ctx context.Context, key string, r roster) error {
		mu.Lock()
		defer mu.Unlock()
		return project(b, ctx, key, r)
	}
}

// underLease is underLock for a store that refuses a projection while another one of the key runs.
func underLease(project rosterProjection) rosterProjection {
	var leased sync.Map
	return func(b *bucket, ctx context.Context, key string, r roster) error {
		if _, taken := leased.LoadOrStore(key, true); taken {
			return &backends.Error{Op: "lease", Class: backends.ErrConflict}
		}
		defer leased.Delete(key)
		return project(b, ctx, key, r)
	}
}

// sendOnOneConnection returns a send that holds a lock while it consults its context.
func sendOnOneConnection() func(context.Context, func()) error {
	var connection sync.Mutex
	return func(ctx context.Context, apply func()) error {
		connection.Lock()
		defer connection.Unlock()
		return sendUnlessEnded(ctx, apply)
	}
}

// secondObject is a store whose record has a marker, and whose view is written by a request of its own.
type secondObject struct {
	variant
	checkpointed, realTime bool
}

func (s secondObject) test(t *testing.T) {
	kit := s.kit()
	kit.Checkpointed, kit.VirtualTime = s.checkpointed, !s.realTime
	kit.Test(t)
}

// Only the subtest that overtakes runs, because concurrent writers now and then meet these mistakes first.
func TestAViewWithoutAConditionFails(t *testing.T) {
	t.Parallel()
	const law = "a late projection leaves a newer view as it is"

	for name, store := range map[string]secondObject{
		"it compares the view":          {variant: variant{project: thenClear(overwriteOlderView)}},
		"it compares the record":        {variant: variant{project: thenClear(overwriteIfLatest)}},
		"requests have timeouts":        {variant: variant{project: thenClear(overwriteOlderView), send: sendWithTimeout}},
		"a conflict is no failure":      {variant: variant{project: thenTryToClear(overwriteOlderView)}, checkpointed: true},
		"slow requests ignore contexts": {variant: variant{project: thenClear(overwriteOlderView), send: sendSlowly}},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				store.test(t)
				return
			}

			t.Parallel()
			mustGoRed(t, t.Name(), overtaking, law, isFailing+"=1")
		})
	}
}

func TestCorrectSecondObjectsPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit many times")
	}

	for name, store := range map[string]secondObject{
		"a conflict is a failure":     {variant: variant{project: projectWhole}},
		"a conflict is no failure":    {variant: variant{project: thenTryToClear(writeWholeUntilCurrent)}, checkpointed: true},
		"requests have latency":       {variant: variant{project: projectWhole, send: sendAfter(10 * time.Microsecond)}},
		"requests watch the context":  {variant: variant{project: projectWhole, send: sendAndWatch}},
		"requests share a connection": {variant: variant{project: projectWhole, send: sendOnOneConnection()}},
		"a lock is the condition":     {variant: variant{project: underLock(thenClear(overwriteOlderView))}},
		"a lease is the condition":    {variant: variant{project: underLease(thenClear(overwriteOlderView))}},
		"a lock in real time":         {variant: variant{project: underLock(thenClear(overwriteIfLatest))}, realTime: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store.test(t)
		})
	}
}

// A newer projection cannot overtake one that holds a lock, so the kit must not wait for it at every request.
func TestALockCostsFewWaits(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) == "" {
		said := mustReport(t, t.Name(), overtaking, isFailing+"=1")
		assert.Contains(t, said, "--- PASS: "+t.Name()+"/"+overtaking)
		return
	}

	// Each hold-up has a key of its own, and so has each of the 16 races.
	var keys sync.Map
	var count atomic.Int64
	talkative := func(b *bucket, ctx context.Context, key string, r roster) error {
		if _, known := keys.LoadOrStore(key, true); !known {
			count.Add(1)
		}
		for range 100 {
			_ = ctx.Err()
		}
		return projectWhole(b, ctx, key, r)
	}
	secondObject{variant: variant{project: underLock(talkative)}}.test(t)

	if got, most := count.Load(), int64(3+3+16); got > most {
		t.Errorf("the subtest has projected %d keys, want at most %d", got, most)
	}
}

func TestASecondObjectIsToldOfCheckpointed(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		secondObject{variant: variant{project: thenTryToClear(writeWholeUntilCurrent)}}.test(t)
		return
	}

	said, _ := failElsewhere(t)
	assert.Contains(t, said, "set Kit.Checkpointed. Set it too if the view is a second object")
}

// Checkpointed allows a late projection to succeed, but not to clear the marker of a later commit.
func TestCheckpointedFindsAMarkerWithoutACondition(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		project := func(b *bucket, ctx context.Context, key string, r roster) error {
			if err := writeWholeUntilCurrent(b, ctx, key, r); err != nil {
				return err
			}
			return clearLatest(b, ctx, key, r)
		}
		secondObject{variant: variant{project: project}, checkpointed: true}.test(t)
		return
	}

	said, _ := failElsewhere(t)
	assert.Contains(t, said, "wait no longer", "clear that last, and only if the store still holds the record")
}
