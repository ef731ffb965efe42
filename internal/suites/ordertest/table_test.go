package ordertest

import (
	"context"
	"iter"
	"slices"
	"strconv"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// This file has the outboxes on a user's own table, each of whose requests the world can disturb.

// disk is the record and the rows of one key.
type disk struct {
	body  []byte
	token string
	rows  map[string]Line
}

func (d *disk) has(entry outbox.Entry[Line]) bool {
	_, found := d.rows[entry.ID]
	return found
}

func (d *disk) insert(entries []outbox.Entry[Line]) error {
	for _, entry := range entries {
		if !d.has(entry) {
			d.rows[entry.ID] = Line{entry.Row.Text, entry.Row.At.Round(0)} // No store keeps the monotonic clock.
		}
	}
	return nil
}

// table is one process's connection to a disk.
type table struct {
	world *world
	disk  *disk
}

func (t table) Get(context.Context, string) ([]byte, string, error) {
	err := t.world.read()
	return t.disk.body, t.disk.token, err
}

func (t table) Find(_ context.Context, _ string, ids []string) (map[string]Line, error) {
	err := t.world.read()

	found := map[string]Line{}
	for _, id := range ids {
		if line, ok := t.disk.rows[id]; ok {
			found[id] = line
		}
	}
	return found, err
}

func (t table) Swap(ctx context.Context, key, token string, body []byte, _ bool) (string, error) {
	return t.commit(ctx, key, token, body, nil)
}

func (t table) commit(_ context.Context, _, token string, body []byte, entries []outbox.Entry[Line]) (string, error) {
	writes, _ := strconv.Atoi(token) // The empty token is 0.
	next := strconv.Itoa(writes + 1)

	return next, t.world.write(func() error {
		if t.disk.token != token || slices.ContainsFunc(entries, t.disk.has) {
			return storeError(backends.ErrConflict)
		}
		t.disk.body = body
		t.disk.token = next
		return t.disk.insert(entries)
	})
}

func (t table) Insert(_ context.Context, _ string, entries []outbox.Entry[Line]) []error {
	err := t.world.write(func() error { return t.disk.insert(entries) })
	return slices.Repeat([]error{err}, len(entries))
}

func (table) PendingKeys(context.Context) iter.Seq2[string, error] {
	panic("the histories sweep with Resume")
}

func onTable(name string, config outbox.Config, requests func(table) outbox.Table[Line]) target {
	return target{name: name, prepare: func(r rules, retries int) func(*world) system {
		write := newOutbox(r, config, retries)
		return func(w *world) system { return newTableSystem(write, requests, w) }
	}}
}

func fiveRequests(t table) outbox.Table[Line] { return t }
func sixRequests(t table) outbox.Table[Line]  { return outbox.Atomic(t, t.commit) }

func newTableSystem(write outboxPipeline, requests func(table) outbox.Table[Line], w *world) system {
	d := &disk{rows: map[string]Line{}}
	provide := func(t table) batchFunc { return onKey("k", write.Provide(requests(t)).Call, answerInResult) }

	return system{
		caller: provide(table{w, d}),
		rival:  provide(table{nil, d}),
		settle: func() snapshot { return settleOutbox(write, table{nil, d}, "k") },
	}
}

var (
	twoWrites = onTable("two writes", outbox.Config{}, fiveRequests)
	oneWrite  = onTable("one write", outbox.Config{}, sixRequests)
	cached    = onTable("a cache", outbox.Config{CacheBytes: 1 << 20}, sixRequests)
	window    = onTable("a window", outbox.Config{Window: 10}, fiveRequests)

	// smallWindow holds only the last batch, so it suits only a caller without a rival.
	smallWindow = onTable("a small window", outbox.Config{Window: 1}, sixRequests)

	// largeBatches sends a batch of more than one row through the outbox, although the table could commit it at once.
	largeBatches = onTable("batches above MaxRequest", outbox.Config{MaxRequest: 1}, sixRequests)

	startFrom = target{name: "StartFrom", prepare: func(r rules, retries int) func(*world) system {
		write := newOutbox(r, outbox.Config{}, retries)

		return func(w *world) system {
			load := func(context.Context, string) (int, error) { return w.history.before.state, nil }
			s := newTableSystem(outbox.StartFrom(write, load), fiveRequests, w)
			s.loadsState = true
			return s
		}
	}}
)
