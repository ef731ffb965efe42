package projected_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// registry is a store that counts the calls of Register, and refuses them while isDenied is set.
type registry struct {
	*memory.LogStore[string, int, string, int]
	calls    atomic.Int64
	isDenied atomic.Bool
}

var errDenied = errors.New("permission denied")

func (r *registry) Register(ctx context.Context, view string) error {
	r.calls.Add(1)
	if r.isDenied.Load() {
		return &backends.Error{Op: "register", Class: backends.ErrRefused, Err: errDenied}
	}
	return r.LogStore.Register(ctx, view)
}

// withUnprojectedEntry returns a bank with an entry of the key "k", and without any view.
func withUnprojectedEntry(t *testing.T) (*bank, *registry) {
	r := &registry{LogStore: memory.NewLog[string, int, string, int]()}
	b := newBank()
	b.ledger = r
	mustCall(t, keep.Fold.Provide(b).Call, "k", []posting{{"1", 3}})
	return b, r
}

func (b *bank) statementOf(key string) []int {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.statements[key]
}

func TestASweeperRegistersItsViewOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b, r := withUnprojectedEntry(t)

		sweep(t, projected.NewSweeper(keep, b, statement.PendingKeys))
		time.Sleep(time.Minute + time.Second/2)
		assert.EqualSlices(t, b.statementOf("k"), []int{3})

		assert.Must(t, r.Drop(t.Context(), statement.Name))
		time.Sleep(time.Minute)
		assert.Equal(t, len(assert.Value(r.Read(t.Context(), "k")).Marks), 0)
		assert.Equal(t, r.calls.Load(), 1)
	})
}

func TestASweeperReportsAndRetriesAFailedRegistration(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b, r := withUnprojectedEntry(t)
		r.isDenied.Store(true)

		sweeper := projected.NewSweeper(keep, b, statement.PendingKeys)
		sweep(t, sweeper)
		time.Sleep(time.Minute)
		assert.ErrorIs(t, sweeper.Health(), errDenied)

		r.isDenied.Store(false)
		time.Sleep(time.Minute)
		assert.NoError(t, sweeper.Health())
		assert.EqualSlices(t, b.statementOf("k"), []int{3})
	})
}

func TestAFailedRegistrationHidesNoKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b, r := withUnprojectedEntry(t)
		assert.Must(t, statement.Register(b, t.Context()))
		r.isDenied.Store(true)

		sweep(t, projected.NewSweeper(keep, b, statement.PendingKeys))
		time.Sleep(time.Minute)
		assert.EqualSlices(t, b.statementOf("k"), []int{3})
	})
}

func TestAListingOutsideASweeperRegistersNothing(t *testing.T) {
	t.Parallel()
	b, r := withUnprojectedEntry(t)

	for key, err := range statement.PendingKeys(b, t.Context()) {
		t.Errorf("got %q, %v, want no key", key, err)
	}
	assert.Equal(t, r.calls.Load(), 0)
}
