package copying_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/copying"
	"github.com/goferry/goferry/internal/assert"
)

// recorder is a target for one key. It lists its writes, and interrupts the copy after limit of them, unless that is 0.
type recorder struct {
	kind
	limit     int
	interrupt context.CancelFunc
	writes    []string
}

func (r *recorder) note(write string, err error) error {
	r.writes = append(r.writes, write)
	if len(r.writes) == r.limit {
		r.interrupt()
		return context.Canceled
	}
	return err
}

func (r *recorder) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	stored, err := r.kind.Commit(ctx, key, fence, next)
	return stored, r.note("commit", err)
}

func (r *recorder) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	return r.note("settle", r.kind.Settle(ctx, key, fence, view, rows))
}

func (r *recorder) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	return r.note(fmt.Sprint("put ", len(rows)), r.kind.Put(ctx, key, rows))
}

func (r *recorder) RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	return r.note(fmt.Sprint("remove ", len(ids)), r.kind.RemoveRows(ctx, key, fence, ids))
}

func (r *recorder) Delete(ctx context.Context, key string, fence backends.Fence) error {
	return r.note("delete", r.kind.Delete(ctx, key, fence))
}

func recordCopy(t *testing.T, source, to kind, limit int) (writes string, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	r := &recorder{kind: to, limit: limit, interrupt: cancel}
	c := copying.Copy{From: source, To: r, Step: func() {}, Differs: func(key string, why error) { t.Error(key, why) }}

	err = c.Run(ctx)
	return strings.Join(r.writes, ", "), err
}

// withRows returns a kind with the settled record "k". The first word of text is its body, and each other word is a
// row, whose ID is that word in lower case.
func withRows(t *testing.T, text string) kind {
	words := strings.Fields(text)

	var rows []durable.StoredRow
	for _, word := range words[1:] {
		rows = append(rows, durable.StoredRow{ID: strings.ToLower(word), Body: []byte(word)})
	}

	e := newKind(t)
	assert.Value(e.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: []byte(words[0])}))
	assert.Must(t, e.Put(t.Context(), "k", rows))
	return e
}

func TestACopyRemovesOnlyTheRowsThatAreGone(t *testing.T) {
	t.Parallel()

	var many strings.Builder
	for n := range 500 {
		fmt.Fprint(&many, " r", n)
	}

	tests := []struct{ name, target, source, writes string }{
		{"unchanged", "1 a b", "1 a b", ""},
		{"appended", "1 a b", "2 a b c", "commit, put 1, settle"},
		{"expired", "1 a b c", "1 b c", "remove 1"},
		{"expired from the record too", "1 a b c", "2 b c", "remove 1, commit"},
		{"all expired", "1 a b", "2", "remove 2, commit"},
		{"expired and appended", "1 a b c", "2 b c d", "commit, remove 1, put 1, settle"},
		{"expired and written again", "1 a b c", "1 b c a", "commit, remove 1, put 1, settle"},
		{"removed by an audit", "1 a b c d", "1 a c", "remove 2"},
		{"changed", "1 a b c", "1 a B c", "commit, remove 2, put 2, settle"},
		{"committed late", "1 a c", "1 a b c", "commit, remove 1, put 2, settle"},
		{"one transaction", "1" + many.String() + " a", "1 a", "remove 500"},
		{"two transactions", "1" + many.String() + " a b", "1 b", "remove 500, remove 1"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			source := withRows(t, test.source)
			to := withRows(t, test.target)

			assert.Equal(t, assert.Value(recordCopy(t, source, to, 0)), test.writes)
			assert.Equal(t, held(t, to), held(t, source))
		})
	}
}

func TestFaithfulCopies_ARecordIsPendingWhileItsRowsAreReordered(t *testing.T) {
	t.Parallel()
	source := withRows(t, "1 b c a")

	for limit := 1; limit <= 3; limit++ {
		to := withRows(t, "1 a b c")
		assert.ErrorIs(t, assert.Err(recordCopy(t, source, to, limit)), context.Canceled)
		assert.Equal(t, assert.Value(to.Read(t.Context(), "k")).Behind, true)

		assert.Value(recordCopy(t, source, to, 0))
		assert.Equal(t, held(t, to), held(t, source))
	}
}

func TestARecordThatHasLostItsViewIsReplaced(t *testing.T) {
	t.Parallel()
	source := withRows(t, "1 a")
	to := newKind(t)
	write(t, to, "k", 1, 1)

	assert.Equal(t, assert.Value(recordCopy(t, source, to, 0)), "delete, commit, put 1, settle")
	assert.Equal(t, held(t, to), held(t, source))
}
