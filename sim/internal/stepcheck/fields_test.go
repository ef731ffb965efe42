package stepcheck_test

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestReadForGetsTheRefs(t *testing.T) {
	t.Parallel()
	s := booking(nil, outbox.Config{})
	readFor := s.Write.Fold.ReadFor
	withRefs, withoutRefs := 0, 0

	s.Write.Fold.Refs = func(d deposit) []string { return []string{"FOR " + d.ID} }
	s.Write.Fold.ReadFor = func(table outbox.Table[int], ctx context.Context, key string, ids []string) (outbox.Record[int, int], error) {
		if ids[len(ids)/2] == "FOR "+ids[0] {
			withRefs++
		} else {
			withoutRefs++
		}
		return readFor(table, ctx, key, ids)
	}
	s.Check(t, t)

	assert.Equal(t, withoutRefs, 0)
	assert.Equal(t, withRefs > 0, true)
}

func TestThePipelinesOwnPendingIsUsed(t *testing.T) {
	t.Parallel()
	s := booking(nil, outbox.Config{})
	s.Write.Pending = func(outbox.Record[int, int]) bool { return false }
	mustFail(t, s, "row")
}

// history.Call builds a pipeline of other types than the user's. Carry a new field over there, or say here why it is not needed.
func TestEveryFieldOfAPipelineIsConsidered(t *testing.T) {
	t.Parallel()
	write := booking(nil, outbox.Config{}).Write

	considered := map[reflect.Type][]string{
		reflect.TypeOf(write.Fold): {
			"ID", "Read", "ReadFor", "Refs", "Guess", "Step", "Write", "proofSlot", "proof", "memory", "checksFirst", // They are carried over.
			"Retry",          // The kit has its own schedules.
			"stepper",        // It undoes changes in place, which the kit reports.
			"startsFromZero", // Only outbox.Open reads it.
			"onProvide",      // It only refuses a replaced Project.
			"_",
		},
		reflect.TypeOf(write): {
			"Fold", "Pending", "Project", // They are carried over.
			"Retry", "Reserve", "parking", // The kit has its own schedules, sets no deadline and parks nothing.
			"Find",                            // The kit does not call Await.
			"awaiters", "sweepers", "tickets", // Processes do not share them.
			"_",
		},
	}

	for structure, names := range considered {
		for _, field := range reflect.VisibleFields(structure) {
			if !slices.Contains(names, field.Name) {
				t.Errorf("history.Call does not carry over the field %s of %v", field.Name, structure)
			}
		}
	}
}
