package postings

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	processes "github.com/shirou/gopsutil/v4/process"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

const (
	liteStatement = `CREATE TABLE IF NOT EXISTS statement (
	account TEXT, pos INTEGER, id TEXT, amount INTEGER, balance INTEGER, PRIMARY KEY (account, pos)) WITHOUT ROWID;`
	liteAccounts = `CREATE UNIQUE INDEX statement_id ON statement (account, id);
CREATE TABLE account (id TEXT PRIMARY KEY, len INTEGER, balance INTEGER) WITHOUT ROWID;
WITH RECURSIVE ids (id) AS (SELECT %d UNION ALL SELECT id + 1 FROM ids LIMIT %d) INSERT INTO account SELECT id, 0, 0 FROM ids`
	// liteSettings are those of goferry's writing connection.
	liteSettings = "?_busy_timeout=5000&_journal_mode=WAL&_synchronous=2&_pragma=cache_size(-32768)&_pragma=wal_autocheckpoint(8000)"
)

// lite is a folder with one file per data set.
type lite struct {
	dir          string
	stores       []*sqlite.DB
	transactions atomic.Int64 // Of the baselines.
}

func startSQLite(ctx context.Context, dir string, accounts int) (*server, error) {
	l := &lite{dir: dir}
	return &server{
		contenders: []contender{
			{groupCommit, "plain", l.openGroup},
			{transaction, "plain", l.openTransaction},
			{pipeline, "pipeline", onStore(l.store, openPipeline, liteExec)},
			{service, "service", onStore(l.store, openService, liteExec)},
		},
		statement: l.statement, written: l.written, close: func() error { return nil },
	}, l.exec(ctx, "plain", liteStatement+fmt.Sprintf(liteAccounts, firstAccount, accounts))
}

func (l *lite) connect(data string) (*sql.DB, error) {
	return sql.Open("sqlite", "file:"+filepath.Join(l.dir, data)+liteSettings)
}

func (l *lite) exec(ctx context.Context, data, script string) error {
	db, err := l.connect(data)
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, script)
	return errors.Join(err, db.Close())
}

func (l *lite) store(ctx context.Context, c *client) (goferry.DB, error) {
	db, err := sqlite.Open(ctx, filepath.Join(l.dir, c.data), sqlite.Config{})
	if err != nil {
		return nil, err
	}
	l.stores = append(l.stores, db)
	c.onClose(db.Close)
	return db, l.exec(ctx, c.data, liteStatement)
}

func liteExec(ctx context.Context, tx *sqlite.Tx, rows []row) error {
	return liteInsert(rows, func(query string, args ...any) error {
		_, err := tx.Exec(ctx, query, args...)
		return err
	})
}

// liteInsert inserts eight rows per statement, and the rest one by one.
func liteInsert(rows []row, exec func(query string, args ...any) error) (err error) {
	for n := 8; len(rows) > 0 && err == nil; rows = rows[n:] {
		if len(rows) < n {
			n = 1
		}
		var args []any
		for _, r := range rows[:n] {
			args = append(args, r.values()...)
		}
		err = exec("INSERT INTO statement VALUES (?, ?, ?, ?, ?)"+strings.Repeat(", (?, ?, ?, ?, ?)", n-1), args...)
	}
	return err
}

func (l *lite) statement(ctx context.Context, data string, each func(row)) error {
	db, err := l.connect(data)
	if err != nil {
		return err
	}
	defer db.Close()
	rows, err := db.QueryContext(ctx, "SELECT * FROM statement ORDER BY account, pos")
	if err != nil {
		return err
	}
	defer rows.Close()
	for r := new(row); rows.Next(); each(*r) {
		if err := rows.Scan(r.fields()...); err != nil {
			return err
		}
	}
	return rows.Err()
}

// written counts all bytes that the process sends to the disk, where the system reports them.
func (l *lite) written(context.Context) (transactions, bytes int64, _ error) {
	for _, db := range l.stores {
		transactions += int64(db.Stats().Transactions)
	}
	if io, err := (&processes.Process{Pid: int32(os.Getpid())}).IOCounters(); err == nil {
		bytes = int64(io.WriteBytes)
	}
	return transactions + l.transactions.Load(), bytes, nil
}

// liteWriter is the one connection of a baseline, with prepared statements.
type liteWriter struct {
	*lite
	mu       sync.Mutex
	db       *sql.DB
	prepared map[string]*sql.Stmt // guarded by mu
}

func (l *lite) writer(c *client) (*liteWriter, error) {
	db, err := l.connect(c.data)
	if err == nil {
		db.SetMaxOpenConns(1)
		c.onClose(db.Close)
	}
	return &liteWriter{lite: l, db: db, prepared: map[string]*sql.Stmt{}}, err
}

func (l *lite) openGroup(_ context.Context, c *client) (process, error) {
	w, err := l.writer(c)
	return c.grouped(1, w.commit), err
}

func (l *lite) openTransaction(_ context.Context, c *client) (process, error) {
	w, err := l.writer(c)
	return process{post: func(ctx context.Context, p posting) (result, error) {
		r := &row{posting: p}
		err := w.commit(ctx, []*row{r})
		return r.result, err
	}}, err
}

// run runs a statement, and scans its row unless into is nil. It has no context, which is faster.
func (w *liteWriter) run(into *result, query string, args ...any) (err error) {
	if w.prepared[query] == nil {
		if w.prepared[query], err = w.db.Prepare(query); err != nil {
			return err
		}
	}
	if into != nil {
		return w.prepared[query].QueryRow(args...).Scan(&into.Pos, &into.Balance)
	}
	_, err = w.prepared[query].Exec(args...)
	return err
}

func (w *liteWriter) commit(_ context.Context, batch []*row) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.run(nil, "BEGIN IMMEDIATE"); err != nil {
		return err
	}
	if err := w.post(batch); err != nil {
		return errors.Join(err, w.run(nil, "ROLLBACK"))
	}
	w.transactions.Add(1)
	return w.run(nil, "COMMIT")
}

func (w *liteWriter) post(batch []*row) error {
	heads, seen := map[string]result{}, map[[2]string]result{}
	for _, r := range batch {
		var found result
		if _, ok := heads[r.Account]; !ok {
			if err := w.run(&found, "SELECT len, balance FROM account WHERE id = ?", r.Account); err != nil {
				return err
			}
			heads[r.Account] = found
		}
		switch err := w.run(&found, "SELECT pos, balance FROM statement WHERE account = ? AND id = ?", r.Account, r.ID); {
		case err == nil:
			seen[[2]string{r.Account, r.ID}] = found
		case !errors.Is(err, sql.ErrNoRows):
			return err
		}
	}
	err := liteInsert(decide(batch, heads, seen), func(query string, args ...any) error { return w.run(nil, query, args...) })
	for key, head := range heads {
		err = errors.Join(err, w.run(nil, "UPDATE account SET len = ?, balance = ? WHERE id = ?", head.Pos, head.Balance, key))
	}
	return err
}
