package etcdtest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestPagesAndExpiry(t *testing.T) {
	t.Parallel()
	outboxtest.RowsOnEngines(t, 3, open(t, common.Endpoints()...).Kind)
}

// addOldRows creates key with n rows whose IDs have the prefix.
func addOldRows(t *testing.T, engine durable.Engine, key, prefix string, n int) {
	t.Helper()

	rows := make([]durable.StoredRow, n)
	for i := range rows {
		rows[i] = durable.StoredRow{ID: fmt.Sprint(prefix, i), Body: []byte("true")}
	}
	assert.NoError(t, assert.Err(engine.Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte("{}")})))
	assert.NoError(t, engine.Put(t.Context(), key, rows))
}

// expireOldRows expires rows whose content says whether they are old.
func expireOldRows(t *testing.T, engine durable.Engine) int {
	t.Helper()

	removed, err := outbox.OnEngine[bool](engine).Expire(t.Context(), func(_ string, e outbox.Entry[bool]) bool { return e.Row })
	assert.Must(t, err)
	return removed
}

func TestExpiryRemovesRowsOfManyKeysPerRequest(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	engine := openWith(t, counted(common.Endpoints(), &requests), etcd.Config{Prefix: newPrefix(), Timeout: 10 * time.Second}).Kind("test")

	// The page at which the run does not start is listed twice. 256 keys share three removals.
	const keys, listings, removals = 513, 3, 7
	var writers sync.WaitGroup
	for first := range 16 {
		writers.Go(func() {
			for key := first; key < keys; key += 16 {
				addOldRows(t, engine, fmt.Sprint(key), "", 1)
			}
		})
	}
	writers.Wait()

	requests.Store(0)
	assert.Equal(t, expireOldRows(t, engine), keys)
	assert.Equal(t, requests.Load(), listings+keys+removals)
}

// Escaping makes each of these removals fill a request.
func TestExpiryRemovesTheLongestIDs(t *testing.T) {
	t.Parallel()
	engine := open(t, common.Endpoints()...).Kind("test")

	addOldRows(t, engine, "k", strings.Repeat("/", 256<<10-100), 2)
	assert.Equal(t, expireOldRows(t, engine), 2)
}

// Two rows arrive between the pages of a key. Only the later one is on the second page.
func TestExpiryDoesNotPassARowThatItHasMissed(t *testing.T) {
	t.Parallel()
	prefix := newPrefix()
	writer := openAs(t, prefix, common.Endpoints()...).Kind("test")
	addOldRows(t, writer, "k", "m", 600)

	arrivals := []durable.StoredRow{{ID: "a", Body: []byte("false")}, {ID: "z", Body: []byte("true")}}
	writeBetweenPages := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, request, reply, conn, opts...)
		if answer, ok := reply.(*pb.TxnResponse); ok && len(answer.Responses) > 0 && answer.Responses[len(answer.Responses)-1].GetResponseRange().GetMore() {
			assert.NoError(t, writer.Put(t.Context(), "k", arrivals))
		}
		return err
	}
	client := clientv3.Config{Endpoints: common.Endpoints(), DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(writeBetweenPages)}}
	engine := openWith(t, client, etcd.Config{Prefix: prefix, Timeout: 10 * time.Second}).Kind("test")

	assert.Equal(t, expireOldRows(t, engine), 600)
	assert.DeepEqual(t, assert.Value(writer.Rows(t.Context(), "k")), arrivals)
}
