package tables

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/settle"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/congestion"
	"github.com/goferry/goferry/schedule"
)

// DB holds the tables of one queue. Make one per queue with [NewDB] and share it: its reads reflect
// writes immediately only if they go through the same DB. It is safe for concurrent use.
type DB struct {
	queue *sheets.Queue
	ttl   time.Duration
	byRow bool

	mu     sync.Mutex
	caches map[string]*cache // guarded by mu: by table
}

// Option changes a setting of [NewDB].
type Option func(*DB)

// CacheFor caches reads for up to d, or until the DB writes the table. With 0 every read goes to
// the spreadsheet. The default is 5 seconds.
func CacheFor(d time.Duration) Option { return func(db *DB) { db.ttl = d } }

// ReadByRow makes [Table.Find] in a transaction read only its row, as it does outside of one. Use
// it for large tables. A transaction's reads may then come from different commits; writes are still
// checked against their versions. By default a transaction reads a snapshot of the whole table.
func ReadByRow() Option { return func(db *DB) { db.byRow = true } }

// NewDB returns the tables of a queue. It reads and writes nothing.
func NewDB(queue *sheets.Queue, opts ...Option) *DB {
	db := &DB{queue: queue, ttl: 5 * time.Second, caches: map[string]*cache{}}
	for _, opt := range opts {
		opt(db)
	}
	return db
}

func (db *DB) cache(s *schema) *cache {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.caches[s.table] == nil {
		db.caches[s.table] = newCache(db.queue, s, db.ttl)
	}
	return db.caches[s.table]
}

// forget makes the next read of the tables look at the spreadsheet.
func (db *DB) forget(tables ...string) {
	db.mu.Lock()
	defer db.mu.Unlock()
	for _, table := range tables {
		if c := db.caches[table]; c != nil {
			c.forget()
		}
	}
}

// read returns a snapshot that covers key. If least is not nil it is one in which every transaction
// up to that one has its verdict, for which read blocks.
func (db *DB) read(ctx context.Context, s *schema, key string, least *sheets.Receipt) (*snapshot, error) {
	if least != nil {
		if seen := db.cache(s).fresh(key); seen == nil || seen.Settled < least.Sequence {
			if _, err := least.Wait(ctx); err != nil {
				return nil, err
			}
			db.forget(s.table)
		}
	}
	waits := schedule.Exponential(500 * time.Millisecond).Capped(10 * time.Second).Start()
	for {
		seen, err := db.cache(s).read(ctx, key)
		if err != nil {
			return nil, db.explain(err)
		}
		if least == nil || seen.Settled >= least.Sequence {
			return seen, nil
		}
		delay, _ := waits.Next(nil) // The read was older than the verdict, or an earlier transaction is open.
		if err := schedule.Sleep(ctx, delay); err != nil {
			return nil, err
		}
		db.forget(s.table)
	}
}

// explain adds what delays the queue to a timeout of the cache, whose callers leave without the error of the shared read.
func (db *DB) explain(err error) error {
	if _, explained := errors.AsType[*sheets.Error](err); explained {
		return err
	}
	return congestion.Explain(err, cmp.Or(db.queue.Outage(), db.queue.Congestion()))
}

// Transact calls f once, then applies its writes atomically across tables. If f returns an error,
// Transact returns it and writes nothing.
//
// On success the rows are written and the objects have their new versions. Otherwise nothing was
// written, unless the error is an [*UnsettledError]. It is a [*ConflictError] if another writer has
// changed an object's row since it was read. Rows that f only reads may change meanwhile.
//
// Transact blocks until the transaction or ctx ends. If [sheets.Queue.Submit] returns without a
// final status, Transact resubmits for up to a minute.
func (db *DB) Transact(ctx context.Context, f func(*Tx) error) error {
	u, err := db.collect(f)
	if err != nil || len(u.Tasks) == 0 {
		return err
	}
	return u.settle(ctx, false)
}

// Enqueue is like [DB.Transact], but returns once the transaction is queued, where it may still
// fail. Some process must run the queue. The receipt reports the final status, and [Table.AtLeast]
// reads the transaction's writes.
func (db *DB) Enqueue(ctx context.Context, f func(*Tx) error) (sheets.Receipt, error) {
	u, err := db.collect(f)
	if err != nil || len(u.Tasks) == 0 {
		return sheets.Receipt{Verdict: sheets.Verdict{Status: sheets.StatusDone}}, err
	}
	db.forget(u.tables...)
	defer db.forget(u.tables...)
	receipts, err := db.queue.EnqueueTasks(ctx, []sheets.Transaction{u.Transaction}, sheets.EnqueueOptions{})
	switch {
	case err == nil:
		return receipts[0], nil
	case failure.IsNotWritten(err):
		return sheets.Receipt{}, err
	}
	return sheets.Receipt{}, &UnsettledError{unit: u, Err: err}
}

// unit is a transaction with its ids. It is sent with the same ids until it has its verdict.
type unit struct {
	db *DB
	sheets.Transaction
	tables  []string
	changes []*change
}

// collect calls f, and makes a transaction of what it writes.
func (db *DB) collect(f func(*Tx) error) (*unit, error) {
	tx := db.begin()
	err := func() error {
		defer tx.end() // Also if f panics.
		return f(tx)
	}()
	if err != nil {
		return nil, err
	}
	u := &unit{db: db, Transaction: sheets.Transaction{ID: rand.Text()}}
	for _, c := range tx.order {
		if c.before == 0 && !c.exists {
			continue // Inserted and deleted.
		}
		u.changes = append(u.changes, c)
		u.Tasks = append(u.Tasks, c.task(fmt.Sprintf("%s/%d", u.ID, len(u.Tasks)+1)))
		if !slices.Contains(u.tables, c.table) {
			u.tables = append(u.tables, c.table)
		}
	}
	return u, nil
}

func (c *change) task(id string) sheets.Task {
	row := maps.Clone(c.row)
	for header, cell := range row {
		if f, ok := cell.(float64); ok && math.Abs(f) > ecma.MaxSafeInteger {
			row[header] = json.Number(strconv.FormatFloat(f, 'e', -1, 64)) // Or the queue takes it for an integer that was rounded.
		}
	}
	row[versionHeader] = c.before + 1
	switch {
	case !c.exists:
		row[versionHeader] = c.before
		return sheets.Delete(id, c.table, c.keyHeader(), c.before, row)
	case c.before == 0:
		return sheets.Insert(id, c.table, c.keyHeader(), row)
	}
	whole := sheets.Update(id, c.table, c.keyHeader(), c.before, row)
	if _, err := (sheets.Transaction{ID: id, Tasks: []sheets.Task{whole}}).Validate(); err == nil {
		return whole
	}
	// An adopted row may be larger than a task. Its changed fields may still fit.
	maps.DeleteFunc(row, func(header string, cell any) bool { return header != c.keyHeader() && cell == c.stored[header] })
	return sheets.Update(id, c.table, c.keyHeader(), c.before, row)
}

// settle submits the transaction until it has its verdict, and returns the error of [DB.Transact].
// sent says whether it may be in the queue already.
func (u *unit) settle(ctx context.Context, sent bool) error {
	verdict, queued, err := settle.Submit(ctx, sent, u.submit)
	switch {
	case err == nil:
		return u.end(ctx, verdict)
	case queued:
		return &UnsettledError{unit: u, Err: err}
	}
	return err
}

func (u *unit) submit(ctx context.Context) (sheets.Outcome, error) {
	u.db.forget(u.tables...)
	defer u.db.forget(u.tables...)
	return u.db.queue.Submit(ctx, u.Transaction)
}

// end brings the objects up to date, or returns why the transaction failed.
func (u *unit) end(ctx context.Context, verdict sheets.Verdict) error {
	if verdict.Status == sheets.StatusDone {
		for _, c := range u.changes {
			if c.model != nil {
				*c.model = Model{Key: c.key, Version: c.after()}
			}
		}
		return nil
	}
	now := u.db.begin()
	for _, c := range u.changes {
		if verdict.Code != sheets.CodeConflict {
			break
		}
		seen, err := now.row(ctx, c.schema, c.key, nil)
		if err != nil {
			break // The code will have to do.
		}
		if is := seen.version(c.key); is != c.before {
			return &ConflictError{Table: c.table, Key: c.key, Object: c.before, Row: is}
		}
	}
	return &sheets.Error{Code: verdict.Code, Transaction: u.ID, Detail: "the transaction failed and changed nothing"}
}
