package durable_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
)

// tableRow is a row of the application's table. The zero value stands for a statement that has failed.
type tableRow struct{ key, id string }

// txMaps is a TxEngine as a user would write it, with nothing but the public API. Its transaction is a *[]tableRow: the
// rows that it adds to the table if it commits.
type txMaps struct {
	*logMaps
	timeout time.Duration
	defect  string        // see TestBrokenEnginesAreCaught
	count   atomic.Uint64 // of the transactions with views

	txMu  sync.Mutex // Held during a transaction, and by the calls that must not see or change a part of one.
	table []tableRow // guarded by txMu
}

var _ durable.TxEngine = (*txMaps)(nil)

func newTxMaps(defect string) *txMaps { return &txMaps{logMaps: newLogMaps(), defect: defect} }

func (m *txMaps) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	m.txMu.Lock()
	defer m.txMu.Unlock()
	return m.logMaps.ReadLog(ctx, key, ids)
}

func (m *txMaps) CommitLog(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
) (backends.Fence, []backends.Mark, error) {
	m.txMu.Lock()
	defer m.txMu.Unlock()
	return m.logMaps.CommitLog(ctx, key, fence, state, added)
}

func (m *txMaps) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	m.txMu.Lock()
	defer m.txMu.Unlock()
	return m.logMaps.MoveMark(ctx, key, read, move)
}

func (m *txMaps) CommitLogWith(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry, views []backends.TxView,
) (stored backends.Fence, marks []backends.Mark, err error) {
	m.txMu.Lock()
	defer m.txMu.Unlock()

	log, err := m.logMaps.ReadLog(ctx, key, nil)
	if err != nil {
		return 0, nil, err
	}
	due := slices.DeleteFunc(slices.Clone(views), func(view backends.TxView) bool { return !m.isUpToDate(log, view.Name) })

	switch m.defect {
	case "JointCheckpoints: one view":
		due = due[:min(1, len(due))]
	case "JointCheckpoints: no checkpoints":
		due = views
	case "JointCheckpoints: reversed views":
		slices.Reverse(due)
	}

	err = m.within(ctx, due, func() error {
		stored, marks, err = m.logMaps.CommitLog(ctx, key, fence, state, added)
		for i, mark := range marks {
			if slices.ContainsFunc(due, func(view backends.TxView) bool { return view.Name == mark.View }) {
				marks[i], err = m.logMaps.MoveMark(ctx, key, mark, backends.Move{Shown: log.Len + int64(len(added))})
			}
		}
		return err
	})
	return stored, marks, err
}

// isUpToDate reports whether the checkpoint of view is at the end of log. A new log gets one for each registered view.
func (m *txMaps) isUpToDate(log durable.StoredLog, view string) bool {
	if log.Fence == 0 {
		m.mu.Lock()
		defer m.mu.Unlock()
		return slices.Contains(m.views, view)
	}
	return slices.ContainsFunc(log.Marks, func(mark backends.Mark) bool { return mark.View == view && mark.Shown == log.Len })
}

func (m *txMaps) MoveMarkWith(
	ctx context.Context, key string, read backends.Mark, move backends.Move, view backends.TxView,
) (moved backends.Mark, err error) {
	m.txMu.Lock()
	defer m.txMu.Unlock()

	err = m.within(ctx, []backends.TxView{view}, func() error {
		moved, err = m.logMaps.MoveMark(ctx, key, read, move)
		return err
	})
	return moved, err
}

// within runs views and then do. It adds the rows of the views to the table if all that succeeds.
func (m *txMaps) within(ctx context.Context, views []backends.TxView, do func() error) error {
	m.count.Add(1)

	var added []tableRow
	for _, view := range views {
		err := view.Write(ctx, backends.TxArgs{Tx: &added, Timeout: m.timeout})
		if err == nil && slices.Contains(added, tableRow{}) {
			err = errors.New("a statement has failed")
		}
		if err != nil {
			if m.defect == "ExactlyOnceInTx: no rollback" {
				m.table = append(m.table, added...)
			}
			return &backends.Error{Class: backends.ErrRefused, Err: err}
		}
	}

	if err := do(); err != nil {
		return err
	}
	m.table = append(m.table, added...)
	return nil
}

// rows returns the IDs of key in the table.
func (m *txMaps) rows(key string) (ids []string) {
	m.txMu.Lock()
	defer m.txMu.Unlock()

	for _, row := range m.table {
		if row.key == key {
			ids = append(ids, row.id)
		}
	}
	return ids
}

// tablesOf describes m to [enginetest.InTx]. The checks run in turn, so each kind can take the place of the one before.
func tablesOf(m *txMaps) enginetest.Tables[*[]tableRow] {
	return enginetest.Tables[*[]tableRow]{
		Kind: func(string) durable.Kind {
			m.logMaps = newLogMaps()
			return durable.LogsOnly(m)
		},
		Insert: func(tx *[]tableRow, _ context.Context, key, id string) error {
			*tx = append(*tx, tableRow{key, id})
			return nil
		},
		Fail: func(tx *[]tableRow, _ context.Context) { *tx = append(*tx, tableRow{}) },
		Remove: func(_ *testing.T, key, id string) {
			m.txMu.Lock()
			defer m.txMu.Unlock()
			m.table = slices.DeleteFunc(m.table, func(row tableRow) bool { return row == tableRow{key, id} })
		},
		Rows:         func(_ *testing.T, key string) []string { return m.rows(key) },
		Transactions: m.count.Load,
	}
}
