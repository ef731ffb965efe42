package etcd

import (
	"context"
	"iter"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/rowstore"
)

var _ rowstore.Scanner = engine{}

// ScanRows implements [rowstore.Scanner] for the keys that have a record. It holds the rows of one key at a time. A row's Seq is its
// CreateRevision.
func (e engine) ScanRows(ctx context.Context) iter.Seq2[rowstore.Row, error] {
	return func(yield func(rowstore.Row, error) bool) {
		if err := e.scanRows(ctx, yield); err != nil {
			yield(rowstore.Row{}, err)
		}
	}
}

func (e engine) scanRows(ctx context.Context, yield func(rowstore.Row, error) bool) error {
	start, err := e.txn(ctx, nil, clientv3.OpGet(e.record(""), clientv3.WithCountOnly()))
	if err != nil {
		return err
	}

	for from := ""; ; {
		keys, next, err := e.List(ctx, durable.AllKeys, from)
		if err != nil {
			return err
		}

		for _, key := range keys {
			rows, err := e.rowsUpTo(ctx, key, start.Header.Revision)
			if err != nil {
				return err
			}
			for _, row := range rows {
				if !yield(row, nil) {
					return nil
				}
			}
		}

		if next == "" {
			return nil
		}
		from = next
	}
}

// rowsUpTo returns the rows of key that were created at or before a past revision. Later rows may have gaps between them, because the
// pages are in the order of the IDs. An expiry would then remove a row and keep an older one.
func (e engine) rowsUpTo(ctx context.Context, key string, revision int64) (rows []rowstore.Row, err error) {
	below := e.row(key, "")
	held, err := e.oldestFirst(ctx, below)
	if err != nil {
		return nil, err
	}

	for _, kv := range held {
		if kv.CreateRevision > revision {
			break
		}
		stored := rowOf(kv, below)
		rows = append(rows, rowstore.Row{Key: key, ID: stored.ID, Body: stored.Body, Seq: kv.CreateRevision})
	}
	return rows, nil
}

// RemoveUnchanged implements [rowstore.Remover]. The engine never overwrites a row, so the same CreateRevision implies the same body.
func (e engine) RemoveUnchanged(ctx context.Context, rows []rowstore.Row) (removed int, err error) {
	removals := make([]clientv3.Op, len(rows))
	for i, row := range rows {
		name := e.row(row.Key, row.ID)
		unchanged := clientv3.Compare(clientv3.CreateRevision(name), "=", row.Seq)
		removals[i] = clientv3.OpTxn([]clientv3.Cmp{unchanged}, []clientv3.Op{clientv3.OpDelete(name)}, nil)
	}

	for _, part := range e.split(removals, 0) {
		answer, err := e.txn(ctx, nil, part...)
		if err != nil {
			return removed, err
		}
		for _, response := range answer.Responses {
			if response.GetResponseTxn().Succeeded {
				removed++
			}
		}
	}
	return removed, nil
}
