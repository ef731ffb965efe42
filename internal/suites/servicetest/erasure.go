package servicetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

func init() {
	cases["delete"] = deleteKey
	cases["delete before the sender's checkpoint"] = func(s scene) { deleteReceiver(s, faults.Clear) }
	cases["delete before a late delivery"] = func(s scene) { deleteReceiver(s, faults.Commit) }
	cases["delete before a compensation"] = deleteSender
	cases["delete with a failing view"] = deleteWithFailingView
	cases["follow a deletion"] = followDeletion
	cases["retry, discard and drop"] = redrive
	cases["trim the previous state"] = trimPrevious
}

// hanging returns s for a process whose calls hang while match returns true.
func (s scene) hanging(match func(op faults.Op, key any) bool) (_ scene, release func()) {
	f := faults.New(faults.Plan{})
	s.db = goferry.WithFaults(s.db, f)
	return s, f.Hang(match)
}

// impatient returns a counter whose Delete refuses at once.
func impatient(views ...goferry.View[add]) goferry.Definition[int, add, add] {
	d := counter(views...)
	d.Retry = schedule.Spaced(10 * time.Millisecond).And(schedule.Recurs(20)).Until(func(err error) bool { return errors.Is(err, backends.ErrHeldUp) })
	return d
}

func deleteKey(s scene) {
	var last atomic.Pointer[entry]
	d := counter(goferry.AwaitedView("rows", func(_ context.Context, entries []entry) error {
		last.Store(&entries[len(entries)-1])
		return nil
	}))
	ctx, service := s.Context(), open(s, d)
	s.submit(service, "a", "1", add{N: 9}, nil)
	s.submit(service, "b", "1", add{N: 5}, nil)
	for _, key := range []string{"b", "b", "unused"} {
		assert.Must(s, service.Delete(ctx, key))
	}
	history, err := service.History(ctx, "b", 0, 9)
	assert.Must(s, err)
	assert.DeepEqual(s, history, []entry{{Key: "b", ID: "goferry:deleted:1", Offset: 1, Time: history[0].Time, Events: []add{}, Deleted: true}})
	s.await("the tombstone in the view", func() bool { return last.Load().UID() == history[0].UID() })
	s.submit(service, "b", "1", add{N: 5}, goferry.ErrTrimmed)

	s.submit(service, "b", "2", add{N: -1}, errNegative) // Neither this nor a message recreates the key.
	s.submit(service, "a", "2", add{N: 4, To: "b"}, nil)
	s.settle(service)
	s.wantSum(service, "a", 9)
	history, err = service.History(ctx, "b", 3, 9)
	assert.Must(s, err)
	assert.DeepEqual(s, history[0].Rejection, goferry.ErrDeleted)
	var keys []string
	for key, err := range service.Keys(ctx) {
		assert.Must(s, err)
		keys = append(keys, key)
	}
	assert.DeepEqual(s, keys, []string{"a"})

	assert.DeepEqual(s, s.submit(service, "b", "3", add{N: 2}, nil).Offset, 4)
	s.submit(service, "a", "3", add{N: 1, To: "b"}, nil)
	s.settle(service)
	d.Version++ // It rebuilds from the tombstone.
	s.wantSum(open(s, d), "b", 3)
}

// deleteReceiver deletes and reuses b while the process that sent it a message hangs: before it
// moves its checkpoint, or with faults.Commit, also before it writes b.
func deleteReceiver(s scene, at faults.Op) {
	other := open(s, counter())
	s.submit(other, "a", "1", add{N: 9}, nil)
	s.settle(other)
	slow, release := s.hanging(func(op faults.Op, key any) bool { return op == faults.Clear || op == at && key == "b" })
	sender := open(slow, impatient())
	defer release()
	s.submit(sender, "a", "2", add{N: 4, To: "b"}, nil)
	assert.MustErrorIs(s, sender.Delete(s.Context(), "a"), backends.ErrHeldUp)

	s.await("the deletion", func() bool {
		sum, _, _ := other.State(s.Context(), "b")
		return sum == 4 && other.Delete(s.Context(), "b") == nil
	})
	s.submit(other, "b", "1", add{N: 1}, nil)
	s.settle(other)
	release()
	assert.Must(s, sender.Close(s.Context()))
	s.wantSum(other, "a", 5)
	s.wantSum(other, "b", 1)
}

// deleteSender tries to delete a while the compensation of its delivered message cannot be committed.
func deleteSender(s scene) {
	var sent atomic.Bool
	slow, release := s.hanging(func(op faults.Op, key any) bool { return op == faults.Commit && key == "a" && sent.Swap(true) })
	service := open(slow, impatient())
	defer release()
	s.submit(service, "a", "1", add{N: -4, To: "b"}, nil)
	ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
	defer cancel()
	s.await("the receiver's rejection", func() bool {
		err := service.Delete(ctx, "a")
		assert.MustErrorIs(s, err, backends.ErrHeldUp)
		return strings.Contains(err.Error(), `of "b"`)
	})
	release()
	s.settle(service)
	assert.Must(s, service.Delete(ctx, "a"))
}

// Law Deletion: Delete does not succeed before the views that callers wait for have the tombstone.
func deleteWithFailingView(s scene) {
	var fixed, erased atomic.Bool
	errLocked := errors.New("locked")
	write := func(_ context.Context, entries []entry) error {
		deleted := entries[len(entries)-1].Deleted
		if deleted && !fixed.Load() {
			return errLocked
		}
		erased.Store(deleted)
		return nil
	}
	view := goferry.TxView("rows", func(ctx context.Context, _ any, entries []entry) error { return write(ctx, entries) })
	if s.store.Virtual { // Memory has no transactions.
		view = goferry.AwaitedView("rows", write)
	}
	service := open(s, counter(view))
	s.submit(service, "a", "1", add{N: 1}, nil)
	s.settle(service)
	assert.MustErrorIs(s, service.Delete(s.Context(), "a"), errLocked)
	s.wantSum(service, "a", 0)
	fixed.Store(true)
	s.await("the deletion", func() bool { return service.Delete(s.Context(), "a") == nil })
	assert.DeepEqual(s, erased.Load(), true)
}

// Law Deletion: in any process, and however far behind it is, a follower gets the tombstone and then continues.
func followDeletion(s scene) {
	service, other := open(s, counter()), open(s, counter())
	s.submit(service, "a", "1", add{N: 1}, nil)
	behind, stop := iter.Pull2(other.Follow(s.Context(), "a", 0))
	defer stop()
	behind()
	s.submit(service, "a", "2", add{N: 1}, nil)
	assert.Must(s, service.Delete(s.Context(), "a"))
	s.submit(service, "a", "3", add{N: 1}, nil)
	late, stop := iter.Pull2(service.Follow(s.Context(), "a", 0))
	defer stop()
	for _, want := range []string{"goferry:deleted:2", "3"} {
		for _, next := range []func() (entry, error, bool){behind, late} {
			e, err, _ := next()
			assert.Must(s, err)
			assert.DeepEqual(s, e.ID, want)
		}
	}
}

func redrive(s scene) {
	var tries, done atomic.Int64
	mail := goferry.Subscription("mail", func(_ context.Context, e entry) error {
		if e.ID == "poison" {
			return fmt.Errorf("attempt %d", tries.Add(1))
		}
		done.Add(1)
		return nil
	})
	ctx, old := s.Context(), open(s, impatient(mail))
	s.submit(old, "a", "poison", add{N: 1}, nil)
	s.submit(old, "a", "next", add{N: 1}, nil)
	s.await("the stall", func() bool { return tries.Load() > 0 })
	if s.store.Virtual { // Start a backoff that is much longer than a scan.
		time.Sleep(10 * time.Minute)
		before := tries.Load()
		s.await("the next attempt", func() bool { return tries.Load() > before })
	}
	began, before := time.Now(), tries.Load()
	s.await("the retry", func() bool { assert.Must(s, old.Retry(ctx, "a", "mail")); return tries.Load() > before })
	assert.DeepEqual(s, s.store.Virtual && time.Since(began) > 15*time.Second, false)
	for _, err := range []error{
		old.Retry(ctx, "a", "typo"), old.Discard(ctx, "a", "mail", 1), old.Discard(ctx, "a", "goferry:messages", 0),
		old.DropView(ctx, "mail"), old.DropView(ctx, "goferry:messages"), old.Delete(ctx, ""),
	} {
		assert.MustErrorIs(s, err, goferry.ErrInvalid)
	}
	assert.MustErrorIs(s, old.Delete(ctx, "a"), backends.ErrHeldUp)
	assert.Must(s, old.Discard(ctx, "a", "mail", 0))
	s.settle(old)
	assert.DeepEqual(s, done.Load(), 1)
	assert.Must(s, old.Close(ctx))

	service := open(s, impatient())
	s.submit(service, "a", "last", add{N: 1}, nil)
	s.settle(service)
	assert.MustErrorIs(s, service.Delete(ctx, "a"), backends.ErrHeldUp)
	s.wantSum(service, "a", 3)
	assert.Must(s, errors.Join(service.DropView(ctx, "mail"), service.DropView(ctx, "mail"), service.Delete(ctx, "a")))
	s.wantSum(service, "a", 0)
}

func trimPrevious(s scene) {
	d := counter()
	older := open(s, d)
	d.Version++
	newer := open(s, d)
	s.submit(older, "a", "1", add{N: 1}, nil)
	s.submit(newer, "a", "2", add{N: 2}, nil)
	s.settle(newer)
	first, err := newer.Trim(s.Context(), "a", goferry.End)
	assert.Must(s, err)
	assert.DeepEqual(s, first, 1) // The last entry stays.
	s.wantSum(newer, "a", 3)
	_, _, err = older.State(s.Context(), "a")
	assert.MustErrorIs(s, err, goferry.ErrVersion)
}
