package outbox_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

func TestAnOpenOutbox_DiffersOnlyInTheDefaultOfItsCache(t *testing.T) {
	t.Parallel()
	const queued = "join read through"

	tests := map[string]struct {
		config         outbox.Config
		smallPool      bool
		opened, byHand string // The calls of a key's second batch.
	}{
		"the defaults":             {outbox.Config{}, false, "unread", queued},
		"a cache":                  {cached, false, "unread", "unread"},
		"no cache":                 {outbox.Config{CacheBytes: -1}, false, queued, queued},
		"a cache that is tiny":     {outbox.Config{CacheBytes: 1000}, false, queued, queued},
		"a small pool":             {outbox.Config{}, true, queued, queued},
		"a cache and a small pool": {cached, true, queued, queued},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			engine := newCheckingEngine()
			engine.smallPool = test.smallPool
			write, table := counter(test.config), outbox.OnEngine[int](engine)

			o := assert.Value(outbox.Open(write, table, keyK, outbox.Options{}))
			defer func() { assert.NoError(t, o.Close(t.Context())) }()

			assert.Value(o.Submit(t.Context(), "a"))
			assert.Equal(t, engine.takeCalls(), queued)
			assert.Value(o.Submit(t.Context(), "b"))
			assert.Equal(t, engine.takeCalls(), test.opened)

			call := write.Provide(table).Call
			assert.Value(call(t.Context(), "k", []string{"c"}))
			assert.Equal(t, engine.takeCalls(), queued) // The outbox has its own cache.
			assert.Value(call(t.Context(), "k", []string{"d"}))
			assert.Equal(t, engine.takeCalls(), test.byHand)
		})
	}
}

// The kit also reads to check the table, so only the writes are compared.
func TestTheTableDecidesTheWrites(t *testing.T) {
	t.Parallel()
	type table = outbox.Table[Receipt]

	ways := map[string]func(*testing.T, table){
		"by hand": func(t *testing.T, on table) { newLedger(t, on, outbox.Config{}).mustCall(payIn) },
		"Open": func(t *testing.T, on table) {
			opened := newLedger(t, on, outbox.Config{}).open(outbox.Options{})
			arrange.AwaitFirstSweep() // Between two writes, the sweeper's first scan would project the row too.

			assert.Value(opened.Submit(t.Context(), payIn))
		},
		"the kit": outboxtest.PlayOneBatch,
	}
	tables := map[string]struct {
		open func() (on table, requests func() string)
		want string
	}{
		"a store": {want: "through", open: func() (table, func() string) {
			engine := newStoringEngine()
			return outbox.OnEngine[Receipt](engine), engine.takeWrites
		}},
		"a wrapped engine": {want: "commit settle", open: func() (table, func() string) {
			engine := newStoringEngine()
			return outbox.OnEngine[Receipt](outboxtest.InTwoWrites(engine)), engine.takeWrites
		}},
		"Atomic": {want: "commit", open: func() (table, func() string) {
			tx := &txTable{table: newTable()}
			return outbox.Atomic(tx, tx.commit), tx.takeRequests
		}},
		"a table of a user": {want: "swap insert swap", open: func() (table, func() string) {
			tx := &txTable{table: newTable()}
			return tx, tx.takeRequests
		}},
	}
	isRead := func(request string) bool { return request == "get" || request == "find" }

	for way, commit := range ways {
		for name, test := range tables {
			assert.RunInBubble(t, way+"/"+name, func(t *testing.T) {
				on, requests := test.open()
				commit(t, on)

				writes := slices.DeleteFunc(strings.Fields(requests()), isRead)
				assert.Equal(t, strings.Join(writes, " "), test.want)
			})
		}
	}
}

// The package's documentation gives this recipe.
func TestAWrapperOfProjectSeesEveryBatchOfAWrappedTable(t *testing.T) {
	t.Parallel()
	store := outbox.OnEngine[Receipt](newStoringEngine())

	l, projections := newLedger(t, struct{ outbox.Table[Receipt] }{store}, outbox.Config{}), 0
	project := l.write.Project
	l.write.Project = func(
		table outbox.Table[Receipt], ctx context.Context, key string, record outbox.Record[Account, Receipt],
	) (map[string]error, error) {
		projections++
		return project(table, ctx, key, record)
	}

	l.mustCall(Payment{ID: "a"})
	l.mustCall(Payment{ID: "b"})
	assert.Equal(t, projections, 2)
}

// The requests that a result of Atomic gets for a key's first payment, for its second, and for a duplicate of the second.
var (
	requestsOfOneWrite = []string{"get find commit", "get find commit", "get find"}
	requestsWithCache  = []string{"get find commit", "commit", "commit find get find"}
)

// newEmptyTxLedger returns a ledger without payments, on a table that reports an existing row as a conflict.
func newEmptyTxLedger(t *testing.T, config outbox.Config) (ledger, *txTable) {
	tx := &txTable{table: newTable(), existsErr: backends.ErrConflict}
	return newLedger(t, outbox.Atomic(tx, tx.commit), config), tx
}

// requestsOfPayments submits two payments and a duplicate of the second, and returns the requests that tx gets for each.
func requestsOfPayments(tx *txTable, submit func(Payment)) []string {
	var requests []string
	for _, id := range []string{"a", "b", "b"} {
		submit(Payment{ID: id, Cents: 1})
		requests = append(requests, tx.takeRequests())
	}
	return requests
}

// requestsUnderOpen is requestsOfPayments for an outbox of l.
func requestsUnderOpen(l ledger, tx *txTable) []string {
	opened := l.open(outbox.Options{})
	return requestsOfPayments(tx, func(payment Payment) {
		assert.Must(l.t, assert.Err(opened.Submit(l.t.Context(), payment)))
	})
}

func TestAnAtomicTableGetsTheSameRequestsWithAndWithoutOpen(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		config outbox.Config
		want   []string
	}{
		"the defaults":           {outbox.Config{}, requestsOfOneWrite},
		"no cache":               {outbox.Config{CacheBytes: -1}, requestsOfOneWrite},
		"a cache":                {cached, requestsWithCache},
		"a cache and no retries": {outbox.Config{CacheBytes: 1 << 20, Retry: noRetries}, requestsWithCache},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			assert.EqualSlices(t, requestsUnderOpen(newEmptyTxLedger(t, test.config)), test.want)

			l, tx := newEmptyTxLedger(t, test.config)
			assert.EqualSlices(t, requestsOfPayments(tx, func(payment Payment) { l.mustCall(payment) }), test.want)
		})
	}
}

func TestAPipelineWithoutACacheIgnoresThatOfAnother(t *testing.T) {
	t.Parallel()
	warm, tx := newTxLedger(t, cached)

	newLedger(t, warm.table, outbox.Config{}).mustCall(Payment{ID: "a"})
	assert.Equal(t, tx.takeRequests(), "get find commit")
}

// The duplicate fails the commit of the cached record, and the read that follows must not need a retry.
func TestOpenAnswersADuplicateAfterAProgramHasReplacedRetry(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l, tx := newEmptyTxLedger(t, cached)
		l.write.Fold.Retry = noRetries

		assert.EqualSlices(t, requestsUnderOpen(l, tx), requestsWithCache)
	})
}
