package etcdtest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// body has about 1 KiB of recent identities, and the entries that one write adds.
type body struct {
	Recent []int
	Added  [][]byte
}

type benchStore = durable.Store[string, body, int]

func openBench(b *testing.B) *benchStore {
	b.Helper()
	db, err := etcd.Open(b.Context(), clientv3.Config{Endpoints: common.Endpoints()}, etcd.Config{Prefix: fmt.Sprintf("bench%d/", prefixes.Add(1))})
	assert.Must(b, err)
	b.Cleanup(func() { db.Close() })
	return durable.New[string](db.Kind("bench"), func(body) int { return 0 })
}

// add reads the record and commits it with so many entries of 100 bytes.
func add(ctx context.Context, store *benchStore, key string, entries int) error {
	read, err := store.Read(ctx, key)
	if err != nil {
		return err
	}
	next := backends.Record[body]{Body: body{Recent: make([]int, 512)}, Behind: true}
	for range entries {
		next.Body.Added = append(next.Body.Added, make([]byte, 75)) // They are 100 bytes in base64.
	}
	_, err = store.Commit(ctx, key, read, next)
	return err
}

// BenchmarkBatch has one writer that writes one entry at a time, and then 64. The ratio of the
// entries per second shows the use of lanes, which write batches.
func BenchmarkBatch(b *testing.B) {
	for _, entries := range []int{1, 64} {
		b.Run(fmt.Sprint(entries), func(b *testing.B) {
			store := openBench(b)
			n := 0
			for b.Loop() {
				assert.Must(b, add(b.Context(), store, "k", entries))
				n += entries
			}
			b.ReportMetric(float64(n)/b.Elapsed().Seconds(), "entries/s")
		})
	}
}

// BenchmarkKeys has 64 writers, each with its own key.
func BenchmarkKeys(b *testing.B) {
	store := openBench(b)
	var n atomic.Int64
	for b.Loop() {
		var all sync.WaitGroup
		for w := range 64 {
			all.Go(func() {
				assert.NoError(b, add(b.Context(), store, fmt.Sprint(w), 1))
				n.Add(1)
			})
		}
		all.Wait()
	}
	b.ReportMetric(float64(n.Load())/b.Elapsed().Seconds(), "writes/s")
}

// BenchmarkKeysInOneTransaction writes 64 keys in one transaction, with a nested transaction for
// each. It uses the client, because the store does not do this.
func BenchmarkKeysInOneTransaction(b *testing.B) {
	client, err := clientv3.New(clientv3.Config{Endpoints: common.Endpoints()})
	assert.Must(b, err)
	defer client.Close()
	value := string(make([]byte, 1200))
	writes := 0
	for b.Loop() {
		var reads, ops []clientv3.Op
		for w := range 64 {
			reads = append(reads, clientv3.OpGet(fmt.Sprint("bench/", w)))
		}
		read, err := client.Txn(b.Context()).Then(reads...).Commit()
		assert.Must(b, err)
		for w, response := range read.Responses {
			var fence int64
			if kvs := response.GetResponseRange().Kvs; len(kvs) > 0 {
				fence = kvs[0].ModRevision
			}
			key := fmt.Sprint("bench/", w)
			ops = append(ops, clientv3.OpTxn(
				[]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", fence)},
				[]clientv3.Op{clientv3.OpPut(key, value)}, nil))
		}
		assert.Must(b, assert.Err(client.Txn(b.Context()).Then(ops...).Commit()))
		writes += len(ops)
	}
	b.ReportMetric(float64(writes)/b.Elapsed().Seconds(), "writes/s")
}

// BenchmarkProjection commits 64 entries and projects their rows.
func BenchmarkProjection(b *testing.B) {
	db, err := etcd.Open(b.Context(), clientv3.Config{Endpoints: common.Endpoints()}, etcd.Config{Prefix: fmt.Sprintf("bench%d/", prefixes.Add(1))})
	assert.Must(b, err)
	defer db.Close()
	store := newRows(db)
	n := 0
	for b.Loop() {
		key := fmt.Sprint(n)
		record, err := store.Commit(b.Context(), key, storetest.Record{}, storetest.Record{Body: logOf(64, key), Behind: true})
		if err == nil {
			_, err = store.ProjectRows(b.Context(), key, record)
		}
		assert.Must(b, err)
		n++
	}
	b.ReportMetric(float64(64*n)/b.Elapsed().Seconds(), "rows/s")
}
