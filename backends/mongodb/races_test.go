package mongodb_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// Each test runs an operation of a second process between two requests of the first.

func twoProcesses(t *testing.T) (first, second *handle) {
	first = newDB(t, replicaSet)
	assert.Must(t, first.logs.Register(t.Context(), "v"))
	return first, first.another(t, replicaSet)
}

// Law EveryViewTracked: the commit has read the registry already.
func TestRegisterDuringAFirstCommit(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	a.before(1, "update", func() { assert.Must(t, b.logs.Register(t.Context(), "late")) })
	a.add(t, "k", 1)
	a.wantLag(t, "late", 1, 1)
}

// Law EveryViewTracked: the commit has read the registry, and not yet begun its transaction.
func TestRegisterBeforeAFirstCommit(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	a.before(4, "find", func() { assert.Must(t, b.logs.Register(t.Context(), "late")) }) // After reservation, barrier and registry.
	_, err := a.extend(t.Context(), "k", durable.StoredLog{}, 1)
	assert.Must(t, err)
	a.wantLag(t, "late", 1, 1)
}

func TestSkipDuringATrim(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	mark, err := a.logs.MoveMark(t.Context(), "k", a.add(t, "k", 9).Marks[0], backends.Move{Shown: 8})
	assert.Must(t, err)
	a.before(2, "update", func() {
		_, err := b.logs.MoveMark(t.Context(), "k", mark, backends.Move{Shown: 8, Left: []backends.Left{{Pos: 3}}})
		assert.Must(t, err)
	})
	if first, lacking, err := a.logs.TrimLog(t.Context(), "k", 8); first != 3 || lacking != "v" || err != nil {
		t.Errorf("got %d, %q, %v, want the trim to stop at the skipped entry", first, lacking, err)
	}
}

// A loop of trims that locked the log would starve its commits.
func TestBlockedTrimLocksNothing(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	a.add(t, "k", 9)
	if first, lacking, err := b.logs.TrimLog(t.Context(), "k", 8); first != 0 || lacking != "v" || err != nil || b.count("update") > 0 {
		t.Errorf("got %d, %q, %v after %d updates, want it blocked by v without any", first, lacking, err, b.count("update"))
	}
	a.before(2, "update", func() { // The view has left the registry, but still has its checkpoint.
		if first, lacking, err := b.logs.TrimLog(t.Context(), "k", 8); first != 8 || lacking != "" || err != nil {
			t.Errorf("got %d, %q, %v, want the dropped view ignored", first, lacking, err)
		}
	})
	assert.Must(t, a.logs.Drop(t.Context(), "v"))
}

// Neither waits for the other, although a commit arrives during every run of the view.
func TestCommitsDuringACatchUp(t *testing.T) {
	t.Parallel()
	a, b := twoProcesses(t)
	_, err := a.logs.MoveMarkWith(t.Context(), "k", a.add(t, "k", 1).Marks[0], backends.Move{Shown: 1}, storetest.TxView("v", func(context.Context, any) error {
		b.add(t, "k", 1)
		return nil
	}))
	assert.Must(t, err)
	a.wantLag(t, "v", 1, a.read(t, "k").Len-1)
}

// Law AbandonedTransactions: the first process stops just before its commit, until the second has
// ended its transaction.
func TestFrozenProcess(t *testing.T) {
	t.Parallel()
	a := newDB(t, replicaSet)
	frozenProcess(t, a, a.another(t, replicaSet))
}

// The server would keep the transaction for 60 s, which is longer than a call waits.
func frozenProcess(t *testing.T, a, b *handle) {
	log := a.add(t, "k", 1)
	assert.Must(t, a.database.CreateCollection(t.Context(), "mine"))
	own, err := a.database.Client().StartSession()
	assert.Must(t, errors.Join(err, own.StartTransaction()))
	defer own.EndSession(t.Context())
	_, err = a.database.Collection("mine").InsertOne(mongo.NewSessionContext(t.Context(), own), bson.M{})
	assert.Must(t, err)
	a.before(1, "commitTransaction", func() {
		b.add(t, "other", 1)
		_, err := b.extend(t.Context(), "k", log, 2)
		assert.NoError(t, err)
	})
	if _, err := a.extend(t.Context(), "k", log, 1); err == nil || a.read(t, "k").Len != 3 {
		t.Errorf("got %v, want only the second process to commit", err)
	}
	if err := own.CommitTransaction(t.Context()); err != nil {
		t.Errorf("the application's own idle transaction: %v", err)
	}
}

// interruptAt returns a context that is cancelled at the nth commit of h.
func interruptAt(t *testing.T, h *handle, n int64) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	h.before(n, "commitTransaction", cancel)
	return ctx
}

func TestInterruptedRegisterAndDrop(t *testing.T) {
	t.Parallel()
	const keys = 300
	h := newDB(t, replicaSet)
	var all sync.WaitGroup
	for n := range keys {
		all.Go(func() { h.add(t, fmt.Sprint(n), 2) })
	}
	all.Wait()
	empty := h.documents(t)
	assert.ErrorIs(t, h.logs.Register(interruptAt(t, h, 3), "v"), context.Canceled)
	h.wantLag(t, "v", keys, 2*keys)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	h.wantLag(t, "v", keys, 2*keys)

	_, err := h.logs.MoveMark(t.Context(), "99", h.read(t, "99").Marks[0], backends.Move{Shown: 2, Left: []backends.Left{{Pos: 0}}})
	assert.Must(t, err)
	assert.ErrorIs(t, h.logs.Drop(interruptAt(t, h, 3), "v"), context.Canceled)
	h.wantLag(t, "v", 0, 0)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	h.wantLag(t, "v", keys, 2*keys)
	assert.Must(t, h.logs.Drop(t.Context(), "v"))
	if got := h.documents(t); got != empty {
		t.Errorf("got %d documents, want the %d from before the view", got, empty)
	}
}

func TestDropOfManySkippedEntries(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	h.add(t, "k", 600)
	empty, move := h.documents(t), backends.Move{Shown: 600}
	for pos := range move.Shown {
		move.Left = append(move.Left, backends.Left{Pos: pos})
	}
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	_, err := h.logs.MoveMark(t.Context(), "k", h.read(t, "k").Marks[0], move)
	assert.Must(t, err)
	assert.Must(t, h.logs.Drop(t.Context(), "v"))
	if got := h.documents(t); got != empty {
		t.Errorf("got %d documents, want the %d from before the view", got, empty)
	}
}

func TestRestoreTrimsPageByPage(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	fence := h.add(t, "k", 1000).Fence
	before := h.count("commitTransaction")
	_, err := h.logs.(durable.LogCopier).RestoreLog(t.Context(), "k", fence, durable.StoredLog{First: 900, State: []byte{}})
	assert.Must(t, err)
	log, err := h.logs.ReadLog(t.Context(), "k", []string{"e899", "e900"})
	assert.Must(t, err)
	if n := h.count("commitTransaction") - before; n < 4 || len(log.Found[0].Body) > 0 || string(log.Found[1].Body) != "900" {
		t.Errorf("got %+v after %d transactions, want bodies from 900 on, and a transaction per page", log.Found, n)
	}
}

func TestInterruptedDelete(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	interrupt := func(log durable.StoredLog) {
		assert.ErrorIs(t, h.logs.DeleteLog(interruptAt(t, h, 2), "k", log.Fence), backends.ErrUnknown)
		if got, err := h.logs.ReadLog(t.Context(), "k", []string{"e999"}); got.Fence != 0 || len(got.Found) > 0 || err != nil {
			t.Errorf("got %+v, %v, want no log", got, err)
		}
	}
	interrupt(h.add(t, "k", 1000))
	interrupt(h.add(t, "k", 1000)) // The same IDs again.
	assert.ErrorIs(t, h.logs.DeleteLog(t.Context(), "other", 1), backends.ErrConflict)
	if got := h.documents(t); got != 1 {
		t.Errorf("got %d documents, want only the format", got)
	}
}

func (h *handle) documents(t *testing.T) int64 {
	n, err := h.database.Collection("goferry").CountDocuments(t.Context(), bson.M{})
	assert.Must(t, err)
	return n
}

// Law StuckKeys: a commit waits for a trim of its own process, which would abort the transaction that
// it shares. If the trim hangs, the commit soon stops waiting and is sent.
func TestCommitsWaitForATrim(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	log := h.add(t, "k", 9)
	var commit sync.WaitGroup
	began := time.Now()
	h.before(1, "update", func() {
		sent := make(chan struct{})
		h.before(1, "update", func() { close(sent) })
		commit.Go(func() { assert.NoError(t, assert.Err(h.extend(t.Context(), "k", log, 1))) })
		select {
		case <-sent:
			assert.Equal(t, time.Since(began) >= time.Second, true)
		case <-time.After(patience):
			t.Error("the commit waits for a trim that hangs")
		}
	})
	first, _, err := h.logs.TrimLog(t.Context(), "k", 8)
	commit.Wait()
	assert.NoError(t, err)
	assert.Equal(t, first, 8)
}
