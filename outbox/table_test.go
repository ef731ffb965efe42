package outbox_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Each new combination of state, input and row compiles the pipeline again, which takes over a second. So tests use
// these types, or those of [counter] or [memos], unless the type is what they test.
type (
	Payment = outboxtest.Payment
	Account = outboxtest.Account
	Receipt = outboxtest.Receipt
	Entry   = outbox.Entry[Receipt]
	Outcome = outbox.Outcome[Receipt]
)

var (
	errDown      = errors.New("the rows are down")
	errThrottled = errors.New("throttled")
)

// table is a store of a user's own, whose tokens are hashes of the content.
type table struct {
	latency   time.Duration        // Half of it passes before a request is applied.
	maxRecord int                  // 0 for no limit
	rowFault  func(e Entry) error  // It is called with mu held.
	findFault func([]string) error // Likewise.
	swapFault func() error         // Likewise.
	resends   bool                 // Each Swap is sent twice.

	mu      sync.Mutex
	records map[string][]byte
	pending map[string]bool
	rows    map[[2]string]Receipt

	rowWrites, finds, swaps int
	largestRecord           int
	largestRequest          int
}

func newTable() *table {
	return &table{records: map[string][]byte{}, pending: map[string]bool{}, rows: map[[2]string]Receipt{}}
}

func (t *table) request(ctx context.Context, apply func() error) error {
	time.Sleep(t.latency / 2)
	defer time.Sleep(t.latency / 2)
	if err := ctx.Err(); err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return apply()
}

func down(Entry) error { return errDown }

func etag(body []byte) string {
	if body == nil {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(body))
}

func (t *table) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	err = t.request(ctx, func() error {
		body = t.records[key]
		return nil
	})
	return body, etag(body), err
}

func (t *table) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	apply := func() error {
		t.swaps++
		if t.swapFault != nil {
			if err := t.swapFault(); err != nil {
				return err
			}
		}
		if t.maxRecord > 0 && len(body) > t.maxRecord {
			return backends.ErrTooLarge
		}
		if etag(t.records[key]) != token {
			return &backends.Error{Class: backends.ErrConflict} // It says that nothing was written.
		}
		t.records[key], t.pending[key] = body, pending
		t.largestRecord = max(t.largestRecord, len(body))
		return nil
	}

	err := t.request(ctx, apply)
	if t.resends {
		err = t.request(ctx, apply)
	}
	return etag(body), err
}

func (t *table) Insert(ctx context.Context, key string, entries []Entry) []error {
	errs := make([]error, len(entries))
	err := t.request(ctx, func() error {
		t.largestRequest = max(t.largestRequest, len(entries))
		for i, entry := range entries {
			t.rowWrites++
			if t.rowFault != nil {
				errs[i] = t.rowFault(entry)
			}
			if _, present := t.rows[[2]string{key, entry.ID}]; !present && errs[i] == nil {
				t.rows[[2]string{key, entry.ID}] = entry.Row
			}
		}
		return nil
	})
	if err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	return errs
}

func (t *table) Find(ctx context.Context, key string, ids []string) (map[string]Receipt, error) {
	found := map[string]Receipt{}
	return found, t.request(ctx, func() error {
		t.finds++
		t.largestRequest = max(t.largestRequest, len(ids))
		if len(slices.Compact(slices.Sorted(slices.Values(ids)))) < len(ids) {
			return fmt.Errorf("%w: an ID is repeated", backends.ErrInvalid)
		}
		if t.findFault != nil {
			if err := t.findFault(ids); err != nil {
				return err
			}
		}

		for _, id := range ids {
			if row, ok := t.rows[[2]string{key, id}]; ok {
				found[id] = row
			}
		}
		return nil
	})
}

func (t *table) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var flags map[string]bool
		if err := t.request(ctx, func() error { flags = maps.Clone(t.pending); return nil }); err != nil {
			yield("", err)
		}
		for key, pending := range flags {
			if pending && !yield(key, nil) {
				return
			}
		}
	}
}

// ledger is a pipeline on the key "k" of a table.
type ledger struct {
	t     *testing.T
	write outbox.Pipeline[Account, Payment, Receipt]
	table outbox.Table[Receipt]
}

func newLedger(t *testing.T, table outbox.Table[Receipt], config outbox.Config) ledger {
	return ledger{t: t, write: outbox.New(Payment.Ident, outboxtest.Book, config), table: table}
}

// payments returns the payments from to to-1, of one cent each.
func payments(from, to int) (batch []Payment) {
	for n := from; n < to; n++ {
		batch = append(batch, Payment{ID: fmt.Sprintf("id-%04d", n), Cents: 1})
	}
	return batch
}

func (l ledger) call(batch ...Payment) ([]Outcome, error) {
	return l.write.Provide(l.table).Call(l.t.Context(), "k", batch)
}

func (l ledger) mustCall(batch ...Payment) []Outcome {
	l.t.Helper()
	outcomes, err := l.call(batch...)
	assert.Must(l.t, err)
	return outcomes
}

func (l ledger) resume() projected.Projection[string] {
	l.t.Helper()
	left, err := l.write.Provide(l.table).Resume(l.t.Context(), "k")
	assert.Must(l.t, err)
	return left
}

func (l ledger) record() outbox.Record[Account, Receipt] {
	l.t.Helper()
	record, err := l.write.Fold.Read(l.table, l.t.Context(), "k")
	assert.Must(l.t, err)
	return record
}
