package outboxtest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// RowsStore is an empty store for the suite of pages and expiry.
type RowsStore struct {
	// Store and Other have the same data, as two processes would. A batch on Other takes two writes.
	Store, Other *outbox.Store[Receipt]
	// Engine is nil for outbox.InMemory.
	Engine durable.Engine
	// Fenced says that Engine can remove rows only with RemoveRows, as one of a user does.
	Fenced bool
}

// RowsOn returns the store of an empty engine. Its Other goes through a wrapper with Unwrap.
func RowsOn(engine durable.Engine) RowsStore {
	return RowsStore{Store: outbox.OnEngine[Receipt](engine), Other: outbox.OnEngine[Receipt](InTwoWrites(engine)), Engine: engine}
}

// RowsTests returns the suite of pages and expiry, by name. Each test needs a store of its own, and can run in virtual time. The test
// against the model has this many histories.
func RowsTests(histories int) map[string]func(*testing.T, RowsStore) {
	return map[string]func(*testing.T, RowsStore){
		"model":       func(t *testing.T, s RowsStore) { followModel(t, s, histories) },
		"bad-queries": rejectsBadQueries,
		"long":        expiresLongKeys,
		"busy":        pagesAndExpiresBusyKey,
		"reused":      sparesReusedKey,
		"undecodable": reportsUndecodableRows,
		"waiting":     sparesWaitingRows,
		"copies":      dropsCopies,
		"left-copies": dropsLeftCopies,
		"newer":       sparesNewerRecords,
	}
}

// RowsOnEngines runs [RowsTests] on the engines that kind returns.
func RowsOnEngines[E durable.Engine](t *testing.T, histories int, kind func(name string) E) {
	t.Helper()
	for name, test := range RowsTests(histories) {
		t.Run(name, func(t *testing.T) { test(t, RowsOn(kind("rows-"+name))) })
	}
}

type entry = outbox.Entry[Receipt]

var booking = outbox.New(Payment.Ident, Book, outbox.Config{})

// book pays cents for each of ids, and returns the rows that are new. It writes through if cents is even.
func (s RowsStore) book(t *testing.T, key string, cents int, ids ...string) (added []entry) {
	t.Helper()

	store := s.Other
	if cents%2 == 0 {
		store = s.Store
	}

	for batch := range slices.Chunk(ids, 200) {
		payments := make([]Payment, len(batch))
		for i, id := range batch {
			payments[i] = Payment{ID: id, Cents: cents}
		}

		outcomes, err := booking.Provide(store).Call(t.Context(), key, payments)
		assert.Must(t, err)

		for i, outcome := range outcomes {
			assert.Equal(t, outcome.Status, projected.Projected)
			if !outcome.Result.Duplicate {
				added = append(added, entry{ID: batch[i], Row: outcome.Result.Row})
			}
		}
	}
	return added
}

// walk returns the entries of all pages, the oldest first.
func (s RowsStore) walk(t *testing.T, key string, query outbox.PageQuery) (all []entry) {
	t.Helper()

	for more := true; more; more = query.Cursor != "" {
		page, next, err := s.Other.Page(t.Context(), key, query)
		assert.Must(t, err)

		all = append(all, page...)
		query.Cursor = next
	}

	if query.NewestFirst {
		slices.Reverse(all)
	}
	return all
}

// wantRows checks all rows of key, without using pages.
func (s RowsStore) wantRows(t *testing.T, key string, want []entry) {
	t.Helper()

	rows, err := s.Store.Rows(t.Context(), key)
	assert.Must(t, err)
	if !slices.EqualFunc(rows, want, func(row Receipt, e entry) bool { return row == e.Row }) {
		t.Fatalf("key %q has %d rows, want %d:\n%.500s\n%.500s", key, len(rows), len(want), fmt.Sprint(rows), fmt.Sprint(want))
	}
}

func (s RowsStore) deleteKey(t *testing.T, key string) {
	t.Helper()
	if record := assert.Value(s.Engine.Read(t.Context(), key)); record.Fence != 0 {
		assert.Must(t, s.Engine.Delete(t.Context(), key, record.Fence))
	}
}

// descendingIDs returns IDs whose order as text is not that of their rows.
func descendingIDs(n int) []string {
	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprint(n - i)
	}
	return ids
}

// upTo calls the first n entries of each key old.
func upTo(n int) func(string, entry) bool {
	return func(_ string, e entry) bool { return e.Row.After.Entries <= n }
}
