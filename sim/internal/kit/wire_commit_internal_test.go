package kit

import (
	"context"
	"iter"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

func TestHarmFindsAFlagThatIsWrittenAfterTheCommit(t *testing.T) {
	t.Parallel()
	w := newWire(t, nil)

	var flagged sync.Map
	write, list := w.Far.Write, w.Near.PendingKeys
	w.Far.Write = func(ctx context.Context, key, read, next any) (any, error) {
		stored, err := write(ctx, key, read, next)
		if err == nil {
			flagged.Store(key, true)
		}
		return stored, err
	}
	w.Near.PendingKeys = func(ctx context.Context) iter.Seq2[any, error] {
		return func(yield func(any, error) bool) {
			for key, err := range list(ctx) {
				if _, ok := flagged.Load(key); ok && !yield(key, err) {
					return
				}
			}
		}
	}

	if v := w.Harm(t.Context()); v == nil || v.Law != Listed {
		t.Errorf("got %v, want the law %q", v, Listed.Name)
	}
}

// The pipeline of an outbox retries errors of any type.
func TestMakeUpDoesNotRetryTheProjectionThatItPrevents(t *testing.T) {
	t.Parallel()
	store, attempts := newShelf(t), 0
	store.Call = func(do Do, retry schedule.Schedule, ctx context.Context, _ any, _ []int) ([]Answer, error) {
		answers, _ := schedule.Retry(ctx, retry.And(schedule.Recurs(3)), func(ctx context.Context) ([]Answer, error) {
			attempts++
			return nil, do(ctx, Op{Kind: Project})
		})
		return answers, nil
	}

	v := &victim{session: newSession(store), w: &Wire{Far: store}}
	v.makeUp(t.Context(), Commit)
	assert.Equal(t, attempts, 1)
}
