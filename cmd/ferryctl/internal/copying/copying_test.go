package copying_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/cmd/ferryctl/internal/copying"
)

// kind is what SQLite has.
type kind interface {
	durable.Copier
	durable.LogCopier
	durable.Expirer
}

func newKind(t *testing.T) kind {
	t.Helper()
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "store.db"), sqlite.Config{Durability: sqlite.Relaxed})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db.Kind("test").(kind)
}

// write makes a record whose views show the body as it was at the time shown, if that is not 0. The
// time of the body is now.
func write(t *testing.T, e kind, key string, now, shown int) {
	t.Helper()
	ctx := t.Context()
	held, err := e.Read(ctx, key)
	for _, at := range slices.Compact([]int{shown, now}) {
		if at == 0 || err != nil {
			continue
		}
		held, err = e.Commit(ctx, key, held.Fence, durable.StoredRecord{Behind: true, Body: fmt.Append(nil, at)})
		if at == shown && err == nil {
			err = e.Settle(ctx, key, held.Fence, fmt.Append(nil, at), []durable.StoredRow{{ID: fmt.Sprint("row", at), Body: fmt.Append(nil, at)}})
			held.Fence++
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// post adds entries to a log, and has the view "view" show so many, and leave out the one at left.
func post(t *testing.T, e kind, key string, n int, shown, left int64) {
	t.Helper()
	ctx := t.Context()
	log, err := e.ReadLog(ctx, key, nil)
	if err != nil {
		t.Fatal(err)
	}
	var added []durable.StoredEntry
	for pos := log.Len; pos < log.Len+int64(n); pos++ {
		added = append(added, durable.StoredEntry{Pos: pos, ID: fmt.Sprint("e", pos), Body: fmt.Append(nil, pos)})
	}
	_, marks, err := e.CommitLog(ctx, key, log.Fence, fmt.Append(nil, log.Len+int64(n)), added)
	if err == nil {
		_, err = e.MoveMark(ctx, key, marks[0], backends.Move{Shown: shown, Left: []backends.Left{{Pos: left, Refusal: backends.Refusal{Since: time.UnixMilli(1), Tries: 1, Cause: "no"}}}})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// target fails the test if a view is ever taken for further than it is in the source. After so many
// writes it ends the copy.
type target struct {
	kind
	t      *testing.T
	source kind
	left   atomic.Int64
	end    context.CancelFunc
}

func (w *target) begin() error {
	if w.left.Add(-1) < 0 {
		w.end()
		return context.Canceled
	}
	return nil
}

// record checks a record after a write: only one whose view shows its body is not pending.
func (w *target) record(key string, err error) error {
	held, readErr := w.Read(w.t.Context(), key)
	view, viewErr := w.View(w.t.Context(), key)
	if readErr != nil || viewErr != nil || held.Fence != 0 && !held.Behind && string(view) != string(held.Body) {
		w.t.Errorf("law FaithfulCopies broken: %s is %q and its view %q, and it is not pending (%v, %v)", key, held.Body, view, readErr, viewErr)
	}
	return err
}

func (w *target) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	if err := w.begin(); err != nil {
		return next, err
	}
	stored, err := w.kind.Commit(ctx, key, fence, next)
	return stored, w.record(key, err)
}

func (w *target) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	if err := w.begin(); err != nil {
		return err
	}
	return w.record(key, w.kind.Settle(ctx, key, fence, view, rows))
}

func (w *target) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	if err := w.begin(); err != nil {
		return err
	}
	return w.record(key, w.kind.PutView(ctx, key, fence, view))
}

// log checks a log after a write: no mark is beyond that of the source, nor hides what it leaves out.
func (w *target) log(key string, err error) error {
	ctx := w.t.Context()
	held, readErr := w.ReadLog(ctx, key, nil)
	source, sourceErr := w.source.ReadLog(ctx, key, nil)
	left, leftErr := w.Left(ctx, key, "view")
	missing, missingErr := w.source.Left(ctx, key, "view")
	if err := errors.Join(readErr, sourceErr, leftErr, missingErr); err != nil {
		w.t.Error(err)
		return err
	}
	for _, m := range held.Marks {
		hidden := slices.ContainsFunc(missing, func(l backends.Left) bool {
			return l.Pos < m.Shown && !slices.ContainsFunc(left, func(have backends.Left) bool { return have.Pos == l.Pos })
		})
		if m.Shown > source.Marks[0].Shown || hidden || !m.Behind && m.Shown < held.Len {
			w.t.Errorf("law FaithfulCopies broken: %s has the mark %+v, and leaves out %v of %v", key, m, left, missing)
		}
	}
	return err
}

func (w *target) RestoreLog(ctx context.Context, key string, fence backends.Fence, log durable.StoredLog) (backends.Fence, error) {
	if err := w.begin(); err != nil {
		return 0, err
	}
	stored, err := w.kind.RestoreLog(ctx, key, fence, log)
	return stored, w.log(key, err)
}

func (w *target) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	if err := w.begin(); err != nil {
		return read, err
	}
	moved, err := w.kind.MoveMark(ctx, key, read, move)
	return moved, w.log(key, err)
}

// run copies until the target has been written to so often, and returns the keys that differ.
func run(t *testing.T, source, to kind, writes int64) (differs map[string]error, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := &target{kind: to, t: t, source: source, end: cancel}
	w.left.Store(writes)
	differs = map[string]error{}
	var mu sync.Mutex
	c := copying.Copy{
		From: source, To: w, Delete: true, Grow: func(int64) {}, Step: func() {},
		Differs: func(key string, why error) {
			mu.Lock()
			defer mu.Unlock()
			differs[key] = why
		},
	}
	err = errors.Join(c.Check(ctx), c.Run(ctx))
	return differs, err
}

// held is all that a kind has, as text.
func held(t *testing.T, e kind) string {
	t.Helper()
	ctx, text := t.Context(), ""
	keys, _, err := e.List(ctx, durable.AllKeys, "")
	for _, key := range keys {
		record, readErr := e.Read(ctx, key)
		view, viewErr := e.View(ctx, key)
		rows, rowsErr := e.Rows(ctx, key)
		err = errors.Join(err, readErr, viewErr, rowsErr)
		text += fmt.Sprintf("%s: %s %v %s %v, view %s %s\n", key, record.Body, record.Behind, record.Refusal, record.Parked, view, rows)
	}
	keys, _, listErr := e.ListLogs(ctx, "")
	for _, key := range keys {
		log, readErr := e.ReadLog(ctx, key, nil)
		ids, idsErr := e.Identities(ctx, key, 0, 1000)
		entries, entriesErr := e.Entries(ctx, key, 0, 1000)
		left, leftErr := e.Left(ctx, key, "view")
		err = errors.Join(err, readErr, idsErr, entriesErr, leftErr)
		log.Fence = 0
		for i := range log.Marks {
			log.Marks[i].Fence = 0
		}
		text += fmt.Sprintf("%s: %+v, left %v, %v %v\n", key, log, left, ids, entries)
	}
	if err := errors.Join(err, listErr); err != nil {
		t.Fatal(err)
	}
	return text
}

// A copy is interrupted at each of its writes, and then goes on; and so is the next one, after the
// source was written to.
func TestFaithfulCopies_ACopyHoldsWhatTheSourceHeld(t *testing.T) {
	t.Parallel()
	source := newKind(t)
	if err := source.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	write(t, source, "shown", 1, 1)
	write(t, source, "late", 2, 1)
	write(t, source, "new", 1, 0)
	write(t, source, "parked", 1, 0)
	write(t, source, "deleted", 1, 1)
	parked, err := source.Read(t.Context(), "parked")
	if err := errors.Join(err, source.Refuse(t.Context(), "parked", parked.Fence, "no", true)); err != nil {
		t.Fatal(err)
	}
	post(t, source, "log", 300, 290, 280)
	if _, _, err := source.TrimLog(t.Context(), "log", 270); err != nil {
		t.Fatal(err)
	}
	for key, ids := range map[string][]durable.StoredEntry{"all forgotten": {{ID: "e0"}, {Pos: 1, ID: "e1"}}, "gaps": {{ID: "e0"}, {Pos: 2, ID: "e2"}}} {
		post(t, source, key, 5, 5, 4)
		_, _, trimErr := source.TrimLog(t.Context(), key, ids[1].Pos+1)
		if _, err := source.ExpireLog(t.Context(), key, ids); err != nil || trimErr != nil {
			t.Fatal(err, trimErr)
		}
	}
	targets := interrupted(t, source, nil)

	write(t, source, "shown", 3, 3)
	write(t, source, "late", 3, 3)
	write(t, source, "new", 3, 2)
	gone, err := source.Read(t.Context(), "deleted")
	if err := errors.Join(err, source.Delete(t.Context(), "deleted", gone.Fence)); err != nil {
		t.Fatal(err)
	}
	post(t, source, "log", 10, 310, 305)
	interrupted(t, source, targets)
}

// interrupted copies to one target after the other, with one more write each time before the copy is
// interrupted, until it is not. It returns the targets.
func interrupted(t *testing.T, source kind, targets []kind) []kind {
	t.Helper()
	want := held(t, source)
	for writes := int64(0); ; writes++ {
		if int64(len(targets)) == writes {
			targets = append(targets, newKind(t))
		}
		to := targets[writes]
		_, err := run(t, source, to, writes)
		if differs, err := run(t, source, to, 1000); err != nil || len(differs) > 0 {
			t.Fatalf("after %d writes: got %v, %v, want a whole copy", writes, differs, err)
		}
		if got := held(t, to); got != want {
			t.Fatalf("law FaithfulCopies broken: after %d writes the copy has\n%s, want\n%s", writes, got, want)
		}
		if err == nil && writes > 5 {
			return targets
		}
	}
}

// What the target will not take, and what changes all the time, is told, and stops nothing else.
func TestDifferences(t *testing.T) {
	t.Parallel()
	source, to := newKind(t), newKind(t)
	write(t, source, "k", 1, 1)
	for _, e := range []kind{source, to} {
		if err := e.Register(t.Context(), "view"); err != nil {
			t.Fatal(err)
		}
	}
	post(t, source, "log", 3, 3, 0)
	post(t, to, "log", 4, 3, 0)
	c := copying.Copy{From: busy{source}, To: to, Grow: func(int64) {}, Step: func() {}}
	got := map[string]error{}
	var mu sync.Mutex
	c.Differs = func(key string, why error) {
		mu.Lock()
		defer mu.Unlock()
		got[key] = why
	}
	if err := errors.Join(c.Check(t.Context()), c.Run(t.Context())); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(got["k"], copying.ErrChanging) || !errors.Is(got["log"], copying.ErrOther) || len(got) != 2 {
		t.Errorf("got %v, want a record that changes, and a log of other entries", got)
	}
	if held, err := to.Read(t.Context(), "k"); err != nil || !held.Behind {
		t.Errorf("a record that changes: got %+v, %v, want it pending", held, err)
	}
}

// busy is a source that somebody writes to whenever a view is read.
type busy struct{ kind }

func (b busy) View(ctx context.Context, key string) ([]byte, error) {
	held, err := b.Read(ctx, key)
	if err == nil {
		_, err = b.Commit(ctx, key, held.Fence, durable.StoredRecord{Body: append(held.Body, '+')})
	}
	if err != nil {
		return nil, err
	}
	return b.kind.View(ctx, key)
}
