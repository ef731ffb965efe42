package kit

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestEveryReadForGetsTheRefs(t *testing.T) {
	t.Parallel()
	s := newTopics()
	var asked []string
	s.Fold.Refs = func(name string) []string { return []string{"for " + name} }
	s.Fold.ReadFor = func(env *shelf, ctx context.Context, key string, ids []string) (names, error) {
		asked = ids
		return env.Read(ctx, key)
	}
	store := s.open(t)
	key := store.NewKey()

	assert.Value(store.Call(Direct, never, t.Context(), key, []int{3, 1}))
	assert.EqualSlices(t, asked, []string{"d", "b", "for d", "for b"})

	assert.Value(store.Submit(t.Context(), key, []string{"z"}))
	assert.EqualSlices(t, asked, []string{"z", "for z"})

	assert.Value(store.ReadFor(t.Context(), key, []int{2, 0}))
	assert.EqualSlices(t, asked, []string{"c", "a", "for c", "for a"})

	assert.Value(store.Read(t.Context(), key))
	assert.Equal(t, len(asked), 2*len(firstInputs))
	assert.Equal(t, slices.Index(asked, "for a"), len(firstInputs))
}

// The proof is in a field that only a copy of the fold has.
func TestACallKeepsTheProofOfItsFold(t *testing.T) {
	t.Parallel()
	s := newTopics()
	var proved []string
	landed.SetProof(&s.Fold, func(_ *shelf, _, next, _ names) []string {
		proved = next.Body
		return nil
	})
	store := s.open(t)

	losesReply := func(ctx context.Context, op Op) error {
		err := op.Run(ctx)
		if op.Kind == Commit {
			return errors.Join(err, &backends.Error{Class: backends.ErrUnknown})
		}
		return err
	}
	assert.Value(store.Call(losesReply, schedule.Recurs(1), t.Context(), store.NewKey(), []int{0, 0, 1}))
	assert.EqualSlices(t, proved, []string{"a", "b"})
}

// Subject.openCalls builds a ProjectedWrite of its own. Carry a new field over there, or say here why it is not needed.
func TestEveryFieldOfAProjectedWriteIsConsidered(t *testing.T) {
	t.Parallel()
	considered := []string{
		"Fold", "Pending", "Project", // They are carried over.
		"Retry", "Reserve", "parking", // The kit has its own schedules and deadlines, and parks with Kit.Park.
		"Find",                            // The kit does not call Await.
		"awaiters", "sweepers", "tickets", // Processes do not share them.
		"_",
	}

	for _, field := range reflect.VisibleFields(reflect.TypeFor[projected.ProjectedWrite[*shelf, *backends.Error, string, string, string, names, int]]()) {
		if !slices.Contains(considered, field.Name) {
			t.Errorf("Subject.openCalls does not carry over ProjectedWrite.%s", field.Name)
		}
	}
}
