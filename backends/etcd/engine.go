package etcd

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Kind returns the engine for one kind of records, from which the durable package makes a store:
// durable.New[string](db.Kind("accounts"), view). Records of different kinds do not affect each
// other, even if their keys are equal. Two stores of one kind have the same records, so they must
// have the same types. Kind panics unless name has 1 to 64 ASCII letters, digits, dashes, dots and
// underscores.
func (d *DB) Kind(name string) durable.Engine {
	durable.CheckKind(name)
	return engine{d, d.config.Prefix + d.format.pathOf(name)}
}

// engine is the DB for the stores of one kind. Its keys in etcd begin with path. Names are escaped,
// so that they hold no slash: different keys have different names, and the rows of one key are
// never taken for those of another.
//
//	r/NAME     the body of a record; its ModRevision is the fence
//	p/NAME     the marker: there while the record is behind, with the time since when, in unix milliseconds
//	x/NAME     the refusal, if there is one: without a marker beside it, the record is parked
//	v/NAME     the view, if it is one object
//	v/NAME/ID  a row, if the view has rows
type engine struct {
	*DB
	path string
}

var _ durable.Engine = engine{}

func (e engine) record(key string) string  { return e.path + "r/" + url.PathEscape(key) }
func (e engine) marker(key string) string  { return e.path + "p/" + url.PathEscape(key) }
func (e engine) refusal(key string) string { return e.path + "x/" + url.PathEscape(key) }
func (e engine) view(key string) string    { return e.path + "v/" + url.PathEscape(key) }
func (e engine) row(key, id string) string { return e.view(key) + "/" + url.PathEscape(id) }

func (e engine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	answer, err := e.txn(ctx, nil,
		clientv3.OpGet(e.record(key)),
		clientv3.OpGet(e.marker(key), clientv3.WithCountOnly()),
		clientv3.OpGet(e.refusal(key)))
	if err != nil {
		return durable.StoredRecord{}, err
	}
	record, marker, refusal := answer.Responses[0].GetResponseRange(), answer.Responses[1].GetResponseRange(), answer.Responses[2].GetResponseRange()
	if len(record.Kvs) == 0 {
		return durable.StoredRecord{}, nil
	}
	read := durable.StoredRecord{Fence: backends.Fence(record.Kvs[0].ModRevision), Behind: marker.Count > 0, Body: bodyOf(record.Kvs[0])}
	if len(refusal.Kvs) > 0 {
		read.Refusal, read.Parked, read.Behind = string(refusal.Kvs[0].Value), !read.Behind, true
	}
	return read, nil
}

// bodyOf returns the value of a key. It is never nil, although the client returns nil for a value
// without bytes.
func bodyOf(kv *mvccpb.KeyValue) []byte { return append([]byte{}, kv.Value...) }

func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	record, marker := e.record(key), e.marker(key)
	pending := mark(marker)
	if !next.Behind { // Only a record that is parked gets a marker.
		pending = mark(marker, clientv3.Compare(clientv3.ModRevision(e.refusal(key)), ">", 0))
	}
	ops := []clientv3.Op{clientv3.OpPut(record, string(next.Body)), pending, clientv3.OpGet(marker, clientv3.WithCountOnly())}
	answer, err := e.txn(ctx, holds(record, fence), ops...)
	if err != nil {
		return durable.StoredRecord{}, err
	}
	next.Behind = answer.Responses[len(ops)-1].GetResponseRange().Count > 0
	next.Fence = backends.Fence(answer.Header.Revision) // It is the ModRevision of all keys that the transaction has put.
	return next, nil
}

// holds returns the comparison that fences a write. For a record that does not exist, the
// ModRevision is 0.
func holds(record string, fence backends.Fence) []clientv3.Cmp {
	return []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(record), "=", int64(fence))}
}

// mark sets a marker from now on, unless it is there already, or the other comparisons fail.
func mark(marker string, others ...clientv3.Cmp) clientv3.Op {
	since := clientv3.OpPut(marker, strconv.FormatInt(time.Now().UnixMilli(), 10))
	return clientv3.OpTxn(append(holds(marker, 0), others...), []clientv3.Op{since}, nil)
}

// Refuse puts the record with the value that it has, which gives it a new fence. It does that in a
// transaction inside the other, because a comparison cannot say that there is a marker or a refusal.
func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	record, marker, why := e.record(key), e.marker(key), e.refusal(key)
	change := []clientv3.Op{clientv3.OpPut(record, "", clientv3.WithIgnoreValue()), clientv3.OpPut(why, refusal), mark(marker)}
	if refusal == "" {
		change[1] = clientv3.OpDelete(why)
	}
	if parked {
		change[2] = clientv3.OpDelete(marker)
	}
	settled := append(holds(marker, 0), holds(why, 0)...)
	answer, err := e.txn(ctx, holds(record, fence), clientv3.OpTxn(settled, nil, change))
	if err == nil && answer.Responses[0].GetResponseTxn().Succeeded {
		err = &backends.Error{Class: backends.ErrConflict}
	}
	return err
}

// Settle puts the record with the value that it has, which gives it a new fence.
func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	record := e.record(key)
	settle := []clientv3.Op{clientv3.OpDelete(e.marker(key)), clientv3.OpDelete(e.refusal(key)), clientv3.OpPut(record, "", clientv3.WithIgnoreValue())}
	if view != nil {
		settle = append(settle, clientv3.OpPut(e.view(key), string(view)))
	}
	return e.insert(ctx, holds(record, fence), key, rows, settle...)
}

func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	return e.insert(ctx, nil, key, rows)
}

// Delete also removes the rows that were put so far.
func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	record, view := e.record(key), e.view(key)
	_, err := e.txn(ctx, holds(record, fence),
		clientv3.OpDelete(record), clientv3.OpDelete(e.marker(key)), clientv3.OpDelete(e.refusal(key)), clientv3.OpDelete(view),
		clientv3.OpDelete(view+"/", clientv3.WithPrefix()))
	return err
}

func (e engine) View(ctx context.Context, key string) ([]byte, error) {
	answer, err := e.txn(ctx, nil, clientv3.OpGet(e.view(key)))
	if err != nil {
		return nil, err
	}
	held := answer.Responses[0].GetResponseRange().Kvs
	if len(held) == 0 {
		return nil, nil
	}
	return bodyOf(held[0]), nil
}

func (e engine) Lag(ctx context.Context) (lag backends.Lag, err error) {
	for from, first := "", true; first || from != ""; first = false {
		var markers []*mvccpb.KeyValue
		if markers, from, err = e.page(ctx, e.marker(""), from); err != nil {
			return backends.Lag{}, err
		}
		for _, marker := range markers {
			lag.Pending++
			since, _ := strconv.ParseInt(string(marker.Value), 10, 64) // Those of release 0.1 are empty.
			if since = cmp.Or(since, e.format.Adopted); since != 0 {
				lag.Age = max(lag.Age, time.Since(time.UnixMilli(since)))
			}
		}
	}
	for from, first := "", true; first || from != ""; first = false {
		var parked []string
		if parked, from, err = e.List(ctx, durable.ParkedKeys, from); err != nil {
			return backends.Lag{}, err
		}
		lag.Parked += int64(len(parked))
	}
	return lag, nil
}

func (e engine) List(ctx context.Context, of durable.Listing, from string) (keys []string, next string, err error) {
	below := [...]string{e.record(""), e.marker(""), e.refusal("")}[of]
	listed, next, err := e.page(ctx, below, from, clientv3.WithKeysOnly())
	for _, kv := range listed {
		keys = append(keys, nameOf(kv, below))
	}
	if of != durable.ParkedKeys || err != nil {
		return keys, next, err
	}
	marked := map[string]bool{}
	pending, err := e.found(ctx, keys, e.marker)
	for _, key := range pending {
		marked[key] = true
	}
	return slices.DeleteFunc(keys, func(key string) bool { return marked[key] }), next, err
}

// nameOf returns the name that follows below in a key of etcd.
func nameOf(kv *mvccpb.KeyValue, below string) string {
	escaped := strings.TrimPrefix(string(kv.Key), below)
	name, err := url.PathUnescape(escaped)
	if err != nil {
		return escaped // Another program has written this key.
	}
	return name
}

// smallest is the smallest size of a page. Only the last page may have fewer keys.
const smallest = 512

// page returns one page of the keys that begin with below, sorted, and the value of from for the
// next page. That has the size of the next page, a slash, and the name with which it begins. The
// pages are not read at one revision, because that could be compacted away during a long listing.
//
// A server counts all keys that are left, whatever the limit is. So a page has an eighth of them,
// and all pages together make the servers count about eight times the keys that are listed. With
// pages of one size, that would grow with the square of the number of keys.
func (d *DB) page(ctx context.Context, below, from string, opts ...clientv3.OpOption) (some []*mvccpb.KeyValue, next string, err error) {
	many, name, _ := strings.Cut(from, "/")
	limit, _ := strconv.ParseInt(many, 10, 64) // The first page has none: it is 0.
	opts = append(opts, clientv3.WithRange(clientv3.GetPrefixRangeEnd(below)), clientv3.WithLimit(max(limit, smallest)))
	answer, err := d.txn(ctx, nil, clientv3.OpGet(below+name, opts...))
	if err != nil {
		return nil, "", err
	}
	listed := answer.Responses[0].GetResponseRange()
	return listed.Kvs, pageAfter(listed, below), nil
}

// pageAfter returns the value of from for the page that follows listed, or "".
func pageAfter(listed *etcdserverpb.RangeResponse, below string) (next string) {
	if listed.More {
		last := listed.Kvs[len(listed.Kvs)-1].Key
		next = fmt.Sprintf("%d/%s\x00", listed.Count/8, last[len(below):])
	}
	return next
}
