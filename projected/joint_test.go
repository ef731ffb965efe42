package projected_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/projected"
)

// jointShelf runs all views of a commit as an engine does, in a transaction that is a list of their names.
type jointShelf struct {
	*shelf
	tx []string
}

func (s *jointShelf) CommitWith(
	ctx context.Context, key string, read, next txLog, views []backends.TxView,
) (txLog, error) {
	for _, view := range views {
		if err := view.Write(ctx, backends.TxArgs{Tx: &s.tx}); err != nil {
			return txLog{}, err
		}
	}
	return s.Commit(ctx, key, read, next)
}

func TestJoinedViewsRunInTheTransactionOfTheCommit(t *testing.T) {
	t.Parallel()
	named := func(name string) projected.LogView[*jointShelf, string, string, txLog] {
		return projected.InTx(name, func(_ *jointShelf, ctx context.Context, tx *[]string, _ string, _ []backends.At[string, int]) error {
			if hint.Of(ctx).Unread {
				t.Errorf("the view %s could pass the hints of its commit on to another", name)
			}
			*tx = append(*tx, name)
			return nil
		})
	}
	views := projected.Views(named("a"), projected.Views(named("b"), named("c")))
	s := &jointShelf{shelf: newShelf(t)}
	assert.Must(t, views.Register(s, t.Context()))

	write := summing(0, views)
	hinted := hint.With(t.Context(), hint.Commit{Unread: true})
	assert.Must(t, assert.Err(write.Fold.Provide(s).Call(hinted, "k", postings(0, 1))))

	assert.EqualSlices(t, s.tx, []string{"a", "b", "c"})
}
