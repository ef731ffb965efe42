package sqlite

import (
	"context"
	"database/sql"
	_ "embed"
	"encoding/json"
	"strings"
	"time"
	"unicode"

	"github.com/goferry/goferry/schedule"
)

//go:embed rows_index.sql
var createRowIndexSQL string

// indexPoll is the pause of IndexRows after another process has had the file locked for all of Config.BusyTimeout.
const indexPoll = 50 * time.Millisecond

// rowIndexes has the names of the indexes of the table row, or "" for one that is not found.
type rowIndexes struct {
	byID  string // That of the table's UNIQUE constraint.
	bySeq string // That of rows_index.sql, under any name.
}

func readRowIndexes(ctx context.Context, db querier) (rowIndexes, error) {
	return scanRowIndexes(db.QueryRowContext(ctx, readSQL[selectRowIndexes]))
}

// rowIndexesIn is readRowIndexes with a prepared statement. Compiling that takes longer than reading a short page.
func (e engine) rowIndexesIn(ctx context.Context, readTx *sql.Tx) (rowIndexes, error) {
	return scanRowIndexes(readTx.StmtContext(ctx, e.readStmts[selectRowIndexes]).QueryRowContext(ctx))
}

func scanRowIndexes(result *sql.Row) (rowIndexes, error) {
	var text []byte
	if err := result.Scan(&text); err != nil {
		return rowIndexes{}, err
	}

	var byName map[string]string
	if err := json.Unmarshal(text, &byName); err != nil {
		return rowIndexes{}, err
	}

	var found rowIndexes
	for name, definition := range byName {
		switch {
		case definition == "":
			found.byID = name
		case strings.HasSuffix(normalizeDefinition(definition), "onrowkind,key,seqwhereseq>0"):
			found.bySeq = name
		}
	}
	return found, nil
}

// normalizeDefinition removes what migration tools write differently: case, spaces, quotes and parentheses. SQLite
// reveals the condition of an index only as the text that has created it.
func normalizeDefinition(definition string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("\"`[]()", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, definition)
}

// indexedBy returns the clause that forces the use of an index, or nothing if name is empty.
func indexedBy(name string) string {
	if name == "" {
		return ""
	}
	return `INDEXED BY "` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// RowsIndexed implements [rowstore.Pager].
func (e engine) RowsIndexed(ctx context.Context) (bool, error) {
	indexes, err := readRowIndexes(ctx, e.readers)
	return indexes.bySeq != "", e.classifyRead(err)
}

// IndexRows implements [rowstore.Pager]. It takes no lock if the index exists. The build has a transaction to itself, so
// that its interruption undoes no other write, and no other write's failure repeats it.
func (e engine) IndexRows(ctx context.Context) error {
	for {
		if indexed, err := e.RowsIndexed(ctx); indexed || err != nil {
			return err
		}

		err := e.isolatedWrites.Do(ctx, func(tx *tx) error { return tx.createRowIndex(ctx) })
		if !isBusy(err) {
			return classify(err)
		}

		// Another process may be building the index. If ctx ends, the next read reports it.
		schedule.Sleep(ctx, indexPoll)
	}
}

// createRowIndex builds the index, unless another caller has got the lock first.
func (t *tx) createRowIndex(ctx context.Context) error {
	indexes, err := readRowIndexes(ctx, t.Conn)
	if err != nil || indexes.bySeq != "" {
		return err
	}

	_, err = t.ExecContext(ctx, createRowIndexSQL)
	return err
}
