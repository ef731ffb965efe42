package projected_test

import (
	"context"
	"errors"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// awaited is a result of Await, and after how long it came.
type awaited struct {
	status projected.Status
	err    error
	after  time.Duration
}

// await returns the result of Await as soon as there is one, in virtual time.
func await(ctx context.Context, b *bank, id string) <-chan awaited {
	result, begun := make(chan awaited, 1), time.Now()
	go func() {
		status, err := keep.Provide(b).Await(ctx, "k", id)
		result <- awaited{status, err, time.Since(begun)}
	}()
	synctest.Wait()
	return result
}

// fail sets the reason why rows are refused.
func (b *bank) fail(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.down = err
}

// commitLate commits an entry that the view does not show yet.
func commitLate(t *testing.T, b *bank, id string) {
	t.Helper()
	b.fail(errors.New("down"))
	out, err := keep.Provide(b).Call(t.Context(), "k", []posting{{id, 1}})
	if err != nil || out[0].Status != projected.Committed {
		t.Fatalf("got %+v, %v, want committed", out, err)
	}
	b.fail(nil)
}

// Law AccurateAwait: Await tells what the store says, and never more.
func TestAwait(t *testing.T) {
	t.Parallel()
	assert.RunInBubble(t, "not there", func(t *testing.T) {
		b := newBank()
		commitLate(t, b, "other")
		if got := <-await(t.Context(), b, "1"); got != (awaited{}) {
			t.Errorf("got %+v, want unknown at once", got)
		}
	})
	assert.RunInBubble(t, "shown by this process", func(t *testing.T) {
		b := newBank()
		commitLate(t, b, "1")
		result := await(t.Context(), b, "1")
		mustResume(t, keep.Provide(b).Resume, "k")
		if got := <-result; got != (awaited{status: projected.Projected}) {
			t.Errorf("got %+v, want projected without a pause", got)
		}
		if got := <-await(t.Context(), b, "1"); got != (awaited{status: projected.Projected}) {
			t.Errorf("again: got %+v, want projected at once", got)
		}
	})
	assert.RunInBubble(t, "shown by another process", func(t *testing.T) {
		b := newBank()
		commitLate(t, b, "1")
		result := await(t.Context(), b, "1")
		time.Sleep(time.Minute)
		log, _ := b.Read(t.Context(), "k")
		assert.Must(t, assert.Err(b.Move(t.Context(), "k", log.Marks[0], backends.Move{Shown: 1})))
		if got := <-result; got.status != projected.Projected || got.err != nil || got.after > 62*time.Second {
			t.Errorf("got %+v, want projected within two seconds", got)
		}
	})
	assert.RunInBubble(t, "the time is up", func(t *testing.T) {
		b := newBank()
		commitLate(t, b, "1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := <-await(ctx, b, "1"); got != (awaited{projected.Committed, nil, time.Second}) {
			t.Errorf("got %+v, want committed after a second", got)
		}
		if got := <-await(ctx, b, "1"); got.status != projected.Unknown || !errors.Is(got.err, context.DeadlineExceeded) {
			t.Errorf("with an ended context: got %+v, want its error", got)
		}
	})
	assert.RunInBubble(t, "left out", func(t *testing.T) {
		b := newBank()
		commitLate(t, b, "1")
		commitLate(t, b, "2")
		log, _ := b.Read(t.Context(), "k")
		assert.Must(t, assert.Err(b.Move(t.Context(), "k", log.Marks[0], backends.Move{Shown: 2, Left: []backends.Left{{Pos: 0}}})))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := <-await(ctx, b, "1"); got.status != projected.Committed {
			t.Errorf("got %+v, want committed: the view has left it out", got)
		}
		if got := <-await(t.Context(), b, "2"); got != (awaited{status: projected.Projected}) {
			t.Errorf("the next one: got %+v, want projected", got)
		}
	})
}

func TestAwaitWithoutReads(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		f := newFrail(memory.NewLogOf[ledger]())
		f.on = each("read for", backends.ErrUnknown)
		b := &bank{ledger: f}
		if got := <-await(ctx, b, "1"); got.after != time.Second || !errors.Is(got.err, backends.ErrUnknown) {
			t.Errorf("got %+v, want the error of the reads after a second", got)
		}
		f.on = each("read for", backends.ErrUndecodable)
		if got := <-await(t.Context(), b, "1"); got.after != 0 || !errors.Is(got.err, backends.ErrUndecodable) {
			t.Errorf("got %+v, want an error that is permanent at once", got)
		}
	})
}

// found says how far an entry of a record is: it is a Find.
func found(_ *store, _ context.Context, _ string, r record, id string) (projected.Status, error) {
	switch {
	case !slices.Contains(r.log, id):
		return projected.Unknown, nil
	case r.behind:
		return projected.Committed, nil
	}
	return projected.Projected, nil
}

// Law AccurateAwait: Await looks again soon, then every two seconds at least, and at once when this
// process has projected the key in this store, which is not the case for other keys and stores.
func TestAwaitLooksAgain(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s, other := newStore(), newStore()
		for _, each := range []*store{s, other} {
			each.add("k", "a")
			each.add("l", "a")
		}
		var looks notes[time.Time]
		write := whole(0)
		write.Find = func(s *store, ctx context.Context, key string, r record, id string) (projected.Status, error) {
			looks.add(time.Now())
			return found(s, ctx, key, r, id)
		}
		result := make(chan projected.Status, 1)
		go func() {
			status, err := write.Provide(s).Await(t.Context(), "k", "a")
			assert.NoError(t, err)
			result <- status
		}()
		pass(10 * time.Minute)
		all := looks.list()
		for i := 1; i < len(all); i++ {
			if pause := all[i].Sub(all[i-1]); pause > 2*time.Second || i == 1 && pause > 20*time.Millisecond {
				t.Errorf("got a pause of %v before look %d", pause, i+1)
			}
		}
		project := func(s *store, key string) int {
			t.Helper()
			mustResume(t, write.Provide(s).Resume, key)
			synctest.Wait()
			return len(looks.list()) - len(all)
		}
		if more := project(s, "l") + project(other, "k"); len(all) > 1000 || more > 0 {
			t.Errorf("got %d looks in 10 minutes, and %d because of others", len(all), more)
		}
		if more := project(s, "k"); more != 1 || <-result != projected.Projected {
			t.Errorf("got %d looks after the projection, want one that finds it", more)
		}
	})
}

// Await needs nothing of the store but that it can be read.
func TestAwaitWithAnyStore(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.add("k", "a")
	of := func(env any) *store {
		if all, ok := env.([]*store); ok {
			return all[0]
		}
		return s
	}
	made := projected.WholeRecord(
		fold.New[*storeError](ident,
			func(env any, ctx context.Context, key string) (record, error) { return of(env).Read(ctx, key) }, step,
			func(env any, ctx context.Context, key string, read, next record) (record, error) {
				return of(env).Commit(ctx, key, read, next)
			}, schedule.Stop()),
		record.pending,
		func(env any, ctx context.Context, key string, r record) error { return of(env).Project(ctx, key, r) })
	made.Find = func(env any, ctx context.Context, key string, r record, id string) (projected.Status, error) {
		return found(of(env), ctx, key, r, id)
	}
	filledIn := projected.ProjectedWrite[any, *storeError, string, string, string, record, string]{
		Fold: made.Fold, Pending: made.Pending, Project: made.Project, Find: made.Find,
	}
	for name, provided := range map[string]projected.Provided[*storeError, string, string, string, string]{
		"that cannot be compared": made.Provide([]*store{s}), "of a write that was filled in": filledIn.Provide(s),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s.add("k", name)
				go func() {
					time.Sleep(time.Minute)
					assert.NoError(t, assert.Err(provided.Resume(t.Context(), "k")))
				}()
				begun := time.Now()
				status, err := provided.Await(t.Context(), "k", name)
				if took := time.Since(begun); status != projected.Projected || err != nil || took > 62*time.Second {
					t.Errorf("got %v, %v after %v, want it projected within two seconds", status, err, took)
				}
			})
		})
	}
}

// A process that has awaited something does not keep the store and the key in memory for it.
func TestAwaitLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	type office struct{ name string }
	write := projected.WholeRecord(
		fold.New[error](func(input int) int { return input },
			func(*office, context.Context, float64) (int, error) { return 0, nil },
			func(sum, input int) (int, int, bool) { return sum, 0, false },
			func(*office, context.Context, float64, int, int) (int, error) { return 0, nil }, schedule.Stop()),
		func(int) bool { return false },
		func(*office, context.Context, float64, int) error { return nil })
	write.Find = func(*office, context.Context, float64, int, int) (projected.Status, error) {
		return projected.Unknown, nil
	}
	for _, key := range []float64{1, math.NaN()} {
		left := func() weak.Pointer[office] {
			o := &office{"any"}
			if status, err := write.Provide(o).Await(t.Context(), key, 1); status != projected.Unknown || err != nil {
				t.Errorf("got %v, %v, want unknown", status, err)
			}
			return weak.Make(o)
		}()
		runtime.GC()
		if left.Value() != nil {
			t.Errorf("%v: the store is still in memory", key)
		}
	}
	runtime.KeepAlive(write)
}

// A panic of the store is the error of Await.
func TestAwaitPanics(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.on = func(string, int) error { panic("boom") }
	write := whole(0)
	write.Find = found
	status, err := write.Provide(s).Await(t.Context(), "k", "a")
	if p, ok := errors.AsType[*failure.PanicError](err); status != projected.Unknown || !ok || p.Value != "boom" || !strings.Contains(err.Error(), `await "k"`) {
		t.Errorf("got %v, %v, want the panic and the key", status, err)
	}
}
