package apitest_test

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// batchLimit is the number of rows that a request to a ledgerTable may have.
const batchLimit = 25

var (
	errThrottled = &backends.Error{Op: "throttled", Class: backends.ErrRefused}
	errTooMany   = failure.New("too many rows")
)

// ledger is a record whose rows wait in an outbox, and leave it when the marker is cleared.
type ledger struct {
	revision int
	dirty    bool
	ids      []string
	outbox   []string
}

func (l ledger) isDirty() bool                   { return l.dirty }
func (l ledger) hasOutbox() bool                 { return len(l.outbox) > 0 }
func (l ledger) rows() iter.Seq2[string, string] { return sim.EachName(l.outbox) }

// ledgerTable is a fake of a store like DynamoDB. It limits a batch, and reports refused rows as unprocessed.
type ledgerTable struct {
	mu       sync.Mutex
	versions map[string][]ledgerVersion // guarded by mu, as are the other fields
	rows     map[string]map[string]bool
	refused  map[[2]string]bool
	listings int
	cursor   string
}

type ledgerVersion struct {
	ledger
	written time.Time
}

func newLedgerTable() *ledgerTable {
	return &ledgerTable{versions: map[string][]ledgerVersion{}, rows: map[string]map[string]bool{}, refused: map[[2]string]bool{}}
}

func (d *ledgerTable) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *ledgerTable) request(ctx context.Context, do func()) error {
	if err := ctx.Err(); err != nil {
		return &backends.Error{Op: "request", Class: backends.ErrUnknown, Err: err}
	}
	d.locked(do)
	return nil
}

// recordLocked returns the record of key as it was so long ago.
func (d *ledgerTable) recordLocked(key string, ago time.Duration) ledger {
	for _, version := range slices.Backward(d.versions[key]) {
		if ago == 0 || time.Since(version.written) >= ago {
			return version.ledger
		}
	}
	return ledger{}
}

func (d *ledgerTable) load(ctx context.Context, key string) (l ledger, err error) {
	err = d.request(ctx, func() { l = d.recordLocked(key, 0) })
	return l, err
}

func (d *ledgerTable) save(ctx context.Context, key string, read, next ledger) (ledger, error) {
	next.revision = read.revision + 1
	var conflict error
	err := d.request(ctx, func() {
		if len(d.versions[key]) != read.revision {
			conflict = &backends.Error{Op: "save", Class: backends.ErrConflict}
			return
		}
		d.versions[key] = append(d.versions[key], ledgerVersion{next, time.Now()})
	})
	return next, errors.Join(err, conflict)
}

func (d *ledgerTable) clear(ctx context.Context, key string, read ledger) error {
	_, err := d.save(ctx, key, read, ledger{ids: read.ids})
	return err
}

func (d *ledgerTable) batchWrite(ctx context.Context, key string, ids []string) (unprocessed []string, err error) {
	if len(ids) == 0 || len(ids) > batchLimit {
		return nil, errTooMany
	}

	err = d.request(ctx, func() {
		if d.rows[key] == nil {
			d.rows[key] = map[string]bool{}
		}
		for _, id := range ids {
			if d.refused[[2]string{key, id}] {
				unprocessed = append(unprocessed, id)
				continue
			}
			d.rows[key][id] = true
		}
	})
	return unprocessed, err
}

func (d *ledgerTable) refuse(key, id string) (allow func()) {
	d.locked(func() { d.refused[[2]string{key, id}] = true })
	return func() { d.locked(func() { delete(d.refused, [2]string{key, id}) }) }
}

func (d *ledgerTable) view(ctx context.Context, key string) (ids []string, err error) {
	err = d.request(ctx, func() { ids = slices.Sorted(maps.Keys(d.rows[key])) })
	return ids, err
}

// index returns the keys that were pending so long ago.
func (d *ledgerTable) index(ago time.Duration) (keys []string) {
	d.locked(func() {
		for key := range d.versions {
			if d.recordLocked(key, ago).dirty {
				keys = append(keys, key)
			}
		}
	})
	return keys
}

// scan returns the pages of a scan that filters its pending keys out of 100 records at a time.
func (d *ledgerTable) scan() (pages [][]string) {
	d.locked(func() {
		for page := range slices.Chunk(slices.Sorted(maps.Keys(d.versions)), 100) {
			pages = append(pages, slices.DeleteFunc(page, func(key string) bool { return !d.recordLocked(key, 0).dirty }))
		}
	})
	return pages
}

type (
	ledgerStep    = func(ledger, string) (ledger, int, bool)
	ledgerWrite   = func(*ledgerTable, context.Context, string, ledger, ledger) (ledger, error)
	ledgerMissing = func(*ledgerTable, context.Context, string, ledger) ([]string, error)
	ledgerPut     = func(*ledgerTable, context.Context, string, []string) []error
	ledgerKeys    = func(*ledgerTable, context.Context) iter.Seq2[string, error]
)

// ledgers is the store of ledgers with some functions replaced. The zero value is correct.
type ledgers struct {
	input   func(n int) string
	read    func(*ledgerTable, context.Context, string) (ledger, error)
	readFor func(*ledgerTable, context.Context, string, []string) (ledger, error)
	step    ledgerStep
	write   ledgerWrite
	pending func(ledger) bool
	of      func(ledger) iter.Seq2[string, string]
	missing ledgerMissing
	put     ledgerPut
	view    func(*ledgerTable, context.Context, string) ([]string, error)
	keys    ledgerKeys

	alwaysFlags bool // Every commit sets the marker.
	refuses     bool // The test sets RefuseRow.
	atOnce      bool // The test uses ForProjected.
}

func (v ledgers) withDefaults() ledgers {
	if v.input == nil {
		v.input = sim.AnyText
	}
	if v.read == nil {
		v.read = (*ledgerTable).load
	}
	if v.step == nil {
		v.step = postEntry
	}
	if v.write == nil {
		v.write = (*ledgerTable).save
	}
	if v.pending == nil {
		v.pending = ledger.isDirty
	}
	if v.of == nil {
		v.of = ledger.rows
	}
	if v.missing == nil {
		v.missing = wholeOutbox
	}
	if v.put == nil {
		v.put = insertChunks
	}
	if v.view == nil {
		v.view = (*ledgerTable).view
	}
	if v.keys == nil {
		v.keys = laggingBy(0)
	}
	return v
}

func (v ledgers) test(t *testing.T) {
	v = v.withDefaults()
	step := func(l ledger, id string) (ledger, int, bool) {
		next, result, changed := v.step(l, id)
		next.dirty = next.dirty || changed && v.alwaysFlags
		return next, result, changed
	}
	commit := fold.New[error](nameID, v.read, step, v.write, schedule.Stop())
	commit.ReadFor = v.readFor

	kit := sim.ForRows(commit, v.pending, v.of, v.missing, v.put, (*ledgerTable).clear)
	if v.atOnce {
		clearAfterRows := func(d *ledgerTable, ctx context.Context, key string, l ledger) error {
			return partlyWritten(d.clear(ctx, key, l))
		}
		kit = sim.ForProjected(projected.New(commit, v.pending, projected.Rows(v.of, v.missing, v.put, clearAfterRows)))
	}

	kit.Open = func(*testing.T) *ledgerTable { return newLedgerTable() }
	kit.Failure = func() error { return errThrottled }
	kit.Key = sim.AnyText
	kit.Input = func(_ string, n int) string { return v.input(n) }
	kit.Log = func(l ledger) []string { return l.ids }
	kit.View, kit.PendingKeys = v.view, v.keys
	kit.VirtualTime, kit.Histories = true, variantHistories
	if v.refuses {
		kit.RefuseRow = (*ledgerTable).refuse
	}
	kit.Test(t)
}

// ledgerLog is a store of logs whose view is in a ledgerTable.
type ledgerLog struct {
	backends.LogStore[string, int, string, string]
	table *ledgerTable
}

func testRefusingLog(put ledgerPut) func(*testing.T) {
	open := func(*testing.T) *ledgerLog {
		return &ledgerLog{memory.NewLog[string, int, string, string](), newLedgerTable()}
	}
	view := projected.Tail("rows", func(l *ledgerLog, ctx context.Context, key string, entries []nameEntry) []error {
		var ids []string
		for _, at := range entries {
			ids = append(ids, at.ID)
		}
		return put(l.table, ctx, key, ids)
	})

	kit := sim.ForLogView(open, view, func(l *ledgerLog, ctx context.Context, key string) ([]string, error) {
		return l.table.view(ctx, key)
	})
	kit.RefuseRow = func(l *ledgerLog, key, id string) func() { return l.table.refuse(key, id) }
	kit.VirtualTime, kit.Histories = true, variantHistories
	return kit.Test
}

func postEntry(l ledger, id string) (ledger, int, bool) {
	if slices.Contains(l.ids, id) {
		return l, 0, false
	}
	l.ids = append(slices.Clip(l.ids), id)
	l.outbox = append(slices.Clip(l.outbox), id)
	l.dirty = true
	return l, 0, true
}

func wholeOutbox(_ *ledgerTable, _ context.Context, _ string, l ledger) ([]string, error) {
	return l.outbox, nil
}

// insertBatch makes one request, so it is correct only with RowsChunked.
func insertBatch(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	unprocessed, err := d.batchWrite(ctx, key, ids)
	errs := slices.Repeat([]error{err}, len(ids))
	for _, id := range unprocessed {
		errs[slices.Index(ids, id)] = errThrottled
	}
	return errs
}

func insertChunks(d *ledgerTable, ctx context.Context, key string, ids []string) (errs []error) {
	for chunk := range slices.Chunk(ids, batchLimit) {
		errs = append(errs, insertBatch(d, ctx, key, chunk)...)
	}
	return errs
}

func laggingBy(lag time.Duration) ledgerKeys {
	return func(d *ledgerTable, _ context.Context) iter.Seq2[string, error] { return yieldKeys(d.index(lag)) }
}

func yieldKeys(keys []string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, key := range keys {
			if !yield(key, nil) {
				return
			}
		}
	}
}
