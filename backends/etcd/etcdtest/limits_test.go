package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

func logOf(n int, id string) storetest.Log {
	var log storetest.Log
	for i := range n {
		log.Entries = append(log.Entries, storetest.Entry{ID: fmt.Sprint(id, i), N: i})
	}
	return log
}

func mustCommit(t *testing.T, s storetest.Common, key string, read storetest.Record, log storetest.Log) storetest.Record {
	t.Helper()
	stored, err := s.Commit(t.Context(), key, read, storetest.Record{Body: log, Behind: true})
	assert.Must(t, err)
	return stored
}

// counted returns the configuration of a client that counts its requests.
func counted(endpoints []string, requests *atomic.Int64) clientv3.Config {
	count := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		requests.Add(1)
		return invoke(ctx, method, request, reply, conn, opts...)
	}
	return clientv3.Config{Endpoints: endpoints, DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(count)}}
}

// A commit is one transaction, and a projection has as many as its rows need. Only if it needs
// several, it first reads which rows are missing.
func TestTransactions(t *testing.T) {
	t.Parallel()
	cluster := start(t, etcdtest.Config{Nodes: 1}) // The common cluster would count the writes of other tests.
	var requests atomic.Int64
	store := newRows(openWith(t, counted(cluster.Endpoints(), &requests), etcd.Config{Timeout: 10 * time.Second}))
	views := newViews(open(t, cluster.Endpoints()...))
	tests := []struct {
		rows           int
		writes, asking int64
	}{{0, 1, 0}, {1, 1, 0}, {100, 1, 0}, {124, 1, 0}, {125, 2, 1}, {248, 2, 2}, {992, 8, 8}}
	for _, tt := range tests {
		key := fmt.Sprint(tt.rows)
		before := cluster.Writes()
		record := mustCommit(t, store, key, storetest.Record{}, logOf(tt.rows, ""))
		assert.Equal(t, cluster.Writes()-before, 1)
		before = cluster.Writes()
		requests.Store(0)
		if left, err := store.ProjectRows(t.Context(), key, record); len(left) > 0 || err != nil {
			t.Fatalf("%d rows: got %v, %v, want nothing left", tt.rows, left, err)
		}
		if got, all := cluster.Writes()-before, requests.Load(); got != tt.writes || all != tt.writes+tt.asking {
			t.Errorf("projection of %d rows: got %d transactions in %d requests, want %d in %d", tt.rows, got, all, tt.writes, tt.writes+tt.asking)
		}
		if rows, err := store.Rows(t.Context(), key); !slices.Equal(rows, record.Body.Entries) || err != nil {
			t.Errorf("got %d rows, %v, want %d in order", len(rows), err, tt.rows)
		}
		if held, err := store.Read(t.Context(), key); held.Behind || err != nil {
			t.Errorf("%d rows: got behind %v, %v", tt.rows, held.Behind, err)
		}
	}
	record := mustCommit(t, views, "k", storetest.Record{}, logOf(3, ""))
	before := cluster.Writes()
	if err := views.Project(t.Context(), "k", record); err != nil || cluster.Writes() != before+1 {
		t.Errorf("projection of a view: got %v, %d transactions, want 1", err, cluster.Writes()-before)
	}
}

// A listing of many keys does not make a server count more than about eight times as many. It
// counts all keys that are left for each page.
func TestListings(t *testing.T) {
	t.Parallel()
	const keys = 30_000 // With pages of 512 keys, the servers would count 30 times as many.
	var counted, pages atomic.Int64
	count := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, request, reply, conn, opts...)
		if answer, ok := reply.(*pb.TxnResponse); ok && err == nil && answer.Responses[0].GetResponseRange() != nil {
			pages.Add(1)
			counted.Add(answer.Responses[0].GetResponseRange().Count)
		}
		return err
	}
	prefix := newPrefix()
	client := rawClient(t, clientv3.Config{Endpoints: common.Endpoints()})
	for n := 0; n < keys; n += 100 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint(prefix, "test/p/", n+i), ""))
		}
		assert.Must(t, assert.Err(client.Txn(t.Context()).Then(puts...).Commit()))
	}
	store := newRows(openWith(t, clientv3.Config{
		Endpoints: common.Endpoints(), DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(count)},
	}, etcd.Config{Prefix: prefix, Timeout: 10 * time.Second}))
	listed := map[string]bool{}
	for key, err := range store.PendingKeys(t.Context()) {
		assert.Must(t, err)
		listed[key] = true
	}
	if len(listed) != keys || counted.Load() > 9*keys {
		t.Errorf("got %d keys for which a server went through %d, want %d for up to nine times as many", len(listed), counted.Load(), keys)
	}
	t.Logf("%d keys in %d pages, %d counted", len(listed), pages.Load(), counted.Load())
}

// Another commit came before a projection that needs several transactions. It fails with a
// conflict, and the marker stays set.
func TestStaleProjectionOfManyRows(t *testing.T) {
	t.Parallel()
	store := newRows(open(t, common.Endpoints()...))
	old := mustCommit(t, store, "k", storetest.Record{}, logOf(300, ""))
	mustCommit(t, store, "k", old, logOf(301, ""))
	assert.ErrorIs(t, assert.Err(store.ProjectRows(t.Context(), "k", old)), backends.ErrConflict)
	if rows, err := store.Rows(t.Context(), "k"); len(rows) > 0 || err != nil {
		t.Errorf("got %d rows, %v of a stale projection, want none", len(rows), err)
	}
	if held, err := store.Read(t.Context(), "k"); !held.Behind || err != nil {
		t.Errorf("got behind %v, %v, want true", held.Behind, err)
	}
}

// Records, rows and views that are too large are refused with ErrTooLarge, whether this package
// notices it or the server.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	db := open(t, common.Endpoints()...)
	store, views := newRows(db), newViews(db)
	big := func(size int) storetest.Log {
		return storetest.Log{Entries: []storetest.Entry{{ID: strings.Repeat("x", size)}}}
	}
	const limit = 3 << 19
	fits := mustCommit(t, store, "fits", storetest.Record{}, big(limit-1000))
	tests := []struct {
		name string
		call func(ctx context.Context) error
	}{
		{"a record, found here", func(ctx context.Context) error {
			_, err := store.Commit(ctx, "a", storetest.Record{}, storetest.Record{Body: big(2 * limit)})
			return err
		}},
		{"a record, found by the server", func(ctx context.Context) error {
			_, err := store.Commit(ctx, "a", storetest.Record{}, storetest.Record{Body: big(limit - 60)})
			return err
		}},
		{"a row put", func(ctx context.Context) error {
			return store.Put(ctx, "b", big(limit).Entries)[0]
		}},
		{"a row of a projection", func(ctx context.Context) error {
			left, err := store.ProjectRows(ctx, "fits", fits)
			return errors.Join(err, left[fits.Body.Entries[0].ID])
		}},
		{"a view", func(ctx context.Context) error {
			tall := durable.New[string](db.Kind("test"), func(storetest.Log) string { return strings.Repeat("x", limit) })
			return tall.Project(ctx, "fits", fits)
		}},
	}
	for _, tt := range tests {
		if err := tt.call(t.Context()); !errors.Is(err, backends.ErrRefused) || !errors.Is(err, backends.ErrTooLarge) {
			t.Errorf("%s: got %.200v, want it refused as too large", tt.name, err)
		}
	}
	if held, err := views.Read(t.Context(), "a"); held.Fence != 0 || err != nil {
		t.Errorf("got fence %d, %v of what was refused, want none", held.Fence, err)
	}
}

// The rows of one put are so large that only a few fit into a request.
func TestManyLargeRows(t *testing.T) {
	t.Parallel()
	store := newRows(open(t, common.Endpoints()...))
	var rows []storetest.Entry
	for i := range 12 {
		rows = append(rows, storetest.Entry{ID: fmt.Sprint(i, "-", strings.Repeat("x", 100<<10)), N: i})
	}
	assert.NoError(t, errors.Join(store.Put(t.Context(), "k", rows)...))
	if got, err := store.Rows(t.Context(), "k"); !slices.Equal(got, rows) || err != nil {
		t.Errorf("got %d rows, %v, want %d in order", len(got), err, len(rows))
	}
}

// Several writes cross the quota of a server at once. The server returns an error for them, but may
// apply them, so their outcome must be unknown.
func TestNoSpace(t *testing.T) {
	t.Parallel()
	cluster := start(t, etcdtest.Config{Nodes: 1, QuotaBytes: 16 << 20})
	store := newRows(open(t, cluster.Endpoints()...))
	body := storetest.Log{Entries: []storetest.Entry{{ID: strings.Repeat("x", 256<<10)}}}
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Patience)
	defer cancel()
	last := make([]string, 16) // The last key of each writer, when the server was full.
	var all sync.WaitGroup
	for w := range last {
		all.Go(func() {
			for n := 0; ; n++ {
				key := fmt.Sprint(w, "-", n)
				_, err := store.Commit(ctx, key, storetest.Record{}, storetest.Record{Body: body})
				switch {
				case err != nil && strings.Contains(err.Error(), "space exceeded"):
					last[w] = key
					if !errors.Is(err, backends.ErrUnknown) {
						t.Errorf("got %v, want an unknown outcome", err)
					}
					return
				case err != nil && ctx.Err() != nil:
					t.Errorf("the server never was full: %v", err)
					return
				}
			}
		})
	}
	all.Wait()
	landed := 0
	for _, key := range last {
		if fenceOf(t, store, key) != 0 {
			landed++
		}
	}
	t.Logf("%d of %d writes that failed for lack of space had landed", landed, len(last))
}

func TestKeysWithSlashes(t *testing.T) {
	t.Parallel()
	store := newRows(open(t, common.Endpoints()...))
	keys := []string{"", "/", "a", "a/", "a/b", "a/b/", "a%2Fb", "a\x00", "\xff", "a b", ".."}
	for i, key := range keys {
		record := mustCommit(t, store, key, storetest.Record{}, logOf(2, fmt.Sprint(i, "/")))
		if left, err := store.ProjectRows(t.Context(), key, record); len(left) > 0 || err != nil {
			t.Fatalf("key %q: got %v, %v", key, left, err)
		}
	}
	for i, key := range keys {
		rows, err := store.Rows(t.Context(), key)
		if want := logOf(2, fmt.Sprint(i, "/")).Entries; len(rows) != len(want) || err != nil {
			t.Errorf("key %q: got rows %v, %v, want %v", key, rows, err, want)
		}
	}
	var listed []string
	for key, err := range store.Keys(t.Context()) {
		assert.Must(t, err)
		listed = append(listed, key)
	}
	slices.Sort(listed)
	assert.EqualSlices(t, listed, slices.Sorted(slices.Values(keys)))
	held, err := store.Read(t.Context(), "a")
	assert.Must(t, errors.Join(err, store.Delete(t.Context(), "a", held)))
	if rows, err := store.Rows(t.Context(), "a/b"); len(rows) != 2 || err != nil {
		t.Errorf("after the delete of a: got rows %v, %v of a/b, want both", rows, err)
	}
}

func TestAtTheLimit(t *testing.T) {
	t.Parallel()
	const largest = 3<<19 - 1000 // The rest of the request is for the keys.
	storetest.RecordAtTheLimit(t, open(t, common.Endpoints()...).Kind("test"), largest)
}
