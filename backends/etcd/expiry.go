package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/internal/store/rowstore"
)

var _ rowstore.KeyReader = engine{}

// ReadKey implements [rowstore.KeyReader]. It takes one request if the rows fit into a page. A row's Seq is its CreateRevision.
func (e engine) ReadKey(ctx context.Context, key string) (record []byte, rows []rowstore.Row, err error) {
	below := e.row(key, "")
	answer, err := e.txn(ctx, nil, clientv3.OpGet(e.record(key)), clientv3.OpGet(below, clientv3.WithPrefix(), clientv3.WithLimit(smallest)))
	if err != nil {
		return nil, nil, err
	}

	if found := answer.Responses[0].GetResponseRange().Kvs; len(found) > 0 {
		record = bodyOf(found[0])
	}

	firstPage := answer.Responses[1].GetResponseRange()
	held := firstPage.Kvs
	for from := pageAfter(firstPage, below); from != ""; {
		var some []*mvccpb.KeyValue
		some, from, err = e.pageAt(ctx, below, from, answer.Header.Revision)
		if err != nil {
			return nil, nil, err
		}
		held = append(held, some...)
	}

	sortOldestFirst(held)
	return record, e.rowsUpTo(key, held, answer.Header.Revision), nil
}

// pageAt returns a page as it was at a past revision, so that an expiry between two pages leaves no gaps in the rows. If
// that revision has been compacted away, it returns the page as it is now.
func (e engine) pageAt(ctx context.Context, below, from string, revision int64) (some []*mvccpb.KeyValue, next string, err error) {
	some, next, err = e.page(ctx, below, from, clientv3.WithRev(revision))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return e.page(ctx, below, from)
	}
	return some, next, err
}

// rowsUpTo returns the rows in held that were created at or before a past revision. Later rows may have gaps between them, because the
// pages are in the order of the IDs. An expiry would then remove a row and keep an older one.
func (e engine) rowsUpTo(key string, held []*mvccpb.KeyValue, revision int64) (rows []rowstore.Row) {
	below := e.row(key, "")
	for _, kv := range held {
		if kv.CreateRevision > revision {
			break
		}
		stored := rowOf(kv, below)
		rows = append(rows, rowstore.Row{Key: key, ID: stored.ID, Body: stored.Body, Seq: kv.CreateRevision})
	}
	return rows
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
