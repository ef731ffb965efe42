package apitest_test

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// The names of the subtests whose writes start at the same moment.
const (
	contests           = "at_once:_a_stale_commit_is_refused"
	projectionContests = "at_once:_every_handle_sees_the_same_store"
)

// twoStepStates is a handle that compares an ETag in one request, and writes in later ones, if inTwoSteps says so.
type twoStepStates struct {
	*fakeStates
	inTwoSteps func(etag string) bool
	// lock is nil, or belongs to the handle. It is a channel, because a mutex would stop virtual time.
	lock chan struct{}
}

func (s twoStepStates) Save(ctx context.Context, name string, value []byte, etag string) error {
	if s.lock != nil {
		s.lock <- struct{}{}
		defer func() { <-s.lock }()
	}
	if !s.inTwoSteps(etag) {
		return s.fakeStates.Save(ctx, name, value, etag)
	}

	_, stored, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	if stored != etag {
		return backends.ErrConflict
	}
	return s.overwrite(ctx, name, value)
}

func (s twoStepStates) overwrite(ctx context.Context, name string, value []byte) error {
	for {
		_, etag, err := s.Get(ctx, name)
		if err != nil {
			return err
		}

		err = s.fakeStates.Save(ctx, name, value, etag)
		lostCreate := err != nil && etag == "" // The store refuses that with a plain error.
		if !lostCreate && !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

func always(string) bool         { return true }
func ifCreates(etag string) bool { return etag == "" }

// twoStepTable is the table on a [twoStepStates].
type twoStepTable struct {
	inTwoSteps            func(etag string) bool
	locksHandle, isShared bool
}

func (c twoStepTable) test(t *testing.T) {
	handleOf := func(states *fakeStates) stateTable {
		handle := twoStepStates{fakeStates: states, inTwoSteps: c.inTwoSteps}
		if c.locksHandle {
			handle.lock = make(chan struct{}, 1)
		}
		return stateTable{handle}
	}

	open := func(*testing.T) stateTable { return handleOf(newFakeStates(advisedLatency)) }
	kit := sim.ForOutbox(open, outbox.Config{}, func(id string) payment { return payment{Note: id} })
	if c.isShared {
		kit.SecondHandle = func(_ *testing.T, first outbox.Table[payment]) outbox.Table[payment] {
			return handleOf(first.(stateTable).api.(twoStepStates).fakeStates)
		}
	}
	kit.VirtualTime = true
	kit.Test(t)
}

// testClearInTwoSteps tests a store whose commits are atomic, and whose clear is safe only from those of its own handle.
func testClearInTwoSteps(t *testing.T) {
	var locks sync.Map
	lock := func(b *bucket) (unlock func()) {
		held, _ := locks.LoadOrStore(b, make(chan struct{}, 1))
		held.(chan struct{}) <- struct{}{}
		return func() { <-held.(chan struct{}) }
	}

	kit := variant{
		send: sendAfter(advisedLatency),
		write: func(b *bucket, ctx context.Context, key string, read, next roster) (roster, error) {
			defer lock(b)()
			time.Sleep(advisedLatency / 2)
			return writeRoster(b, ctx, key, read, next)
		},
		clear: func(b *bucket, ctx context.Context, key string, r roster) error {
			defer lock(b)()
			if latest, err := readRoster(b, ctx, key); err != nil || latest.Revision != r.Revision {
				return &backends.Error{Class: backends.ErrConflict, Err: err}
			}
			return clearLatest(b, ctx, key, r)
		},
	}.kit()

	kit.SecondHandle = func(_ *testing.T, first *bucket) *bucket { return first.handle(first.request) }
	kit.Test(t)
}

func TestWritesInTwoStepsFail(t *testing.T) {
	t.Parallel()

	for name, test := range map[string]struct {
		run        func(*testing.T)
		part, want string
	}{
		"a race to create":          {twoStepTable{inTwoSteps: ifCreates}.test, contests, "calls of Table.Swap that were to create the same record"},
		"a lock in each handle":     {twoStepTable{inTwoSteps: always, locksHandle: true, isShared: true}.test, contests, "leave Kit.SecondHandle nil"},
		"that lock guards a marker": {testClearInTwoSteps, projectionContests, "raced with a projection on another handle"},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.run(t)
				return
			}

			t.Parallel()
			mustGoRedSaying(t, test.part, test.want)
		})
	}
}

func TestALockInTheHandleSuitsOneProcess(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		twoStepTable{inTwoSteps: always, locksHandle: true}.test(t)
		return
	}
	mustReport(t, t.Name(), contests, isFailing+"=1", "--- PASS: "+t.Name()+"/"+contests, "needs SecondHandle, if several processes may use the store")
}
