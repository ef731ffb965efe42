package sim

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/backends"
)

// lateView is registered when the store already has logs.
const lateView = "kit-late"

// logContract checks what no history of a pipeline exercises, on one log with three entries. The
// store may hold other logs and views.
type logContract struct {
	*testing.T
	store backends.LogStore[string, int, string, string]
	key   string
	ids   []string // those of the entries, and one unused
}

func testLogContract[R backends.LogStore[string, int, string, string]](t *testing.T, k *LogKit[R]) {
	run := func(t *testing.T) {
		_, key := k.subject.NumberedKey()
		c := logContract{T: t, store: k.Open(t), key: key.(string)}
		for n := range 4 {
			c.ids = append(c.ids, k.Input(c.key, n))
		}
		must(t, c.commit(c.ids[:3]...))
		c.keepsContents()
		c.rejectsDuplicates()
		c.listsKeys()
		c.registersOldKeys()
		c.reportsLag()
		c.trims()
		c.drops()
	}
	if k.VirtualTime {
		synctest.Test(t, run)
	} else {
		run(t)
	}
}

func (c logContract) read(ids ...string) backends.Log[int, string, string] {
	log, err := c.store.ReadFor(c.Context(), c.key, ids)
	must(c.T, err)
	return log
}

// commit appends ids without looking them up first.
func (c logContract) commit(ids ...string) error {
	read := c.read()
	next := read
	for _, id := range ids {
		next = next.Append(id, id, next.State+1)
	}
	_, err := c.store.Commit(c.Context(), c.key, read, next)
	return err
}

func (c logContract) listedIn(keys iter.Seq2[string, error]) bool {
	for key, err := range keys {
		if must(c.T, err); key == c.key {
			return true
		}
	}
	return false
}

// keepsContents checks the state and the entries, because histories compare only IDs.
func (c logContract) keepsContents() {
	if state := c.read().State; state != 3 {
		c.Fatalf("Commit must store the state, and ReadFor must return it: got %d, want 3", state)
	}

	for at, err := range c.store.Entries(c.Context(), c.key, 0, 3) {
		must(c.T, err)
		if at.Entry != at.ID {
			c.Fatalf("Commit must store each entry, and Entries must return it: got %q, want %q", at.Entry, at.ID)
		}
	}
}

func (c logContract) rejectsDuplicates() {
	err := c.commit(c.ids[3], c.ids[0])
	if length := c.read().Len; !errors.Is(err, backends.ErrRefused) || length != 3 {
		c.Fatalf("Commit must reject an ID that the log has: got %v and %d entries, want ErrRefused and 3", err, length)
	}
}

func (c logContract) listsKeys() {
	store, ok := c.store.(interface {
		Keys(context.Context) iter.Seq2[string, error]
	})
	if ok && !c.listedIn(store.Keys(c.Context())) {
		c.Fatalf("Keys must list every log: %q is missing", c.key)
	}
}

func (c logContract) registersOldKeys() {
	must(c.T, c.store.Register(c.Context(), lateView))
	mark, _ := c.read().Mark(lateView)
	if listed := c.listedIn(c.store.Behind(c.Context(), lateView)); !mark.Behind || mark.Shown != 0 || !listed {
		c.Fatalf("Register must make existing logs pending from offset 0: got %+v, listed: %v", mark, listed)
	}
}

// reportsLag leaves all views of the log up to date.
func (c logContract) reportsLag() {
	before, err := c.store.Lag(c.Context(), lateView)
	must(c.T, err)
	for _, mark := range c.read().Marks {
		_, err := c.store.Move(c.Context(), c.key, mark, backends.Move{Shown: 3})
		must(c.T, err)
	}
	after, err := c.store.Lag(c.Context(), lateView)
	if must(c.T, err); after.Pending != before.Pending-1 {
		c.Fatalf("Lag must count pending keys: got %d before and %d after one caught up", before.Pending, after.Pending)
	}
}

func (c logContract) trims() {
	store, ok := c.store.(interface {
		Trim(ctx context.Context, key string, before int64) (int64, error)
	})
	if !ok {
		return
	}
	_, err := store.Trim(c.Context(), c.key, 1)
	must(c.T, err)
	var kept []string
	for at, err := range c.store.Entries(c.Context(), c.key, 1, 3) {
		must(c.T, err)
		kept = append(kept, at.Entry)
	}
	log := c.read(c.ids[0])
	if _, found := log.Find(c.ids[0]); !found || log.State != 3 || !slices.Equal(kept, c.ids[1:3]) {
		c.Fatalf("Trim must keep IDs, state and later entries: got ID found: %v, state %d and %q, want true, 3 and %q", found, log.State, kept, c.ids[1:3])
	}
}

func (c logContract) drops() {
	store, ok := c.store.(interface {
		Drop(ctx context.Context, view string) error
	})
	if !ok {
		return
	}
	must(c.T, store.Drop(c.Context(), lateView))
	if mark, found := c.read().Mark(lateView); found {
		c.Fatalf("Drop must remove the checkpoints of the view: got %+v", mark)
	}
}
