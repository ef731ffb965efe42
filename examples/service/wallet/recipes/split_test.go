package recipes

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/servicesim"
)

func TestSplittingAnEvent(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		for _, name := range []string{"buyers", "sellers"} {
			unaware := defineProfiles(name, decideEdited)
			unaware.Events = map[string]profileEvent{"edited": edited{}}
			original := open(t, db, unaware)
			first, second := open(t, db, defineProfiles(name, decideEdited)), open(t, db, defineProfiles(name, decideSplit))

			assert.Must(t, assert.Err(first.Submit(ctx, "k", "1", profile{"Ann", "Oslo"})))
			assert.Must(t, assert.Err(original.History(ctx, "k", 0, 9)))

			retry, err := second.Submit(ctx, "k", "1", profile{"Ann", "Oslo"})
			assert.Must(t, err)
			assert.EqualSlices(t, retry.Events, []profileEvent{edited{"Ann", "Oslo"}})
			assert.Equal(t, stateOf(t, open(t, db, rebuilt(defineProfiles(name, decideSplit))), "k"), profile{"Ann", "Oslo"})

			// Only the first deployment can run beside the second.
			assert.Must(t, assert.Err(second.Submit(ctx, "k", "2", profile{"Anne", "Rome"})))
			assert.Must(t, assert.Err(first.History(ctx, "k", 0, 9)))
			assert.ErrorIs(t, assert.Err(original.History(ctx, "k", 0, 9)), backends.ErrUndecodable)
			assert.Equal(t, stateOf(t, open(t, db, rebuilt(defineProfiles(name, decideSplit))), "k"), profile{"Anne", "Rome"})
		}
	})
}

func TestSplittingTheOnlyEventType(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()

		decide := func(_, next profile) ([]edited, error) { return []edited{edited(next)}, nil }
		original := open(t, db, goferry.Define("profiles", decide, func(_ profile, e edited) profile { return profile(e) }))

		definition := defineProfiles("profiles", decideEdited)
		definition.Events = map[string]profileEvent{"": edited{}, "renamed": renamed{}, "moved": moved{}}
		first := open(t, db, definition)

		// Each build reads the event of the other.
		assert.Must(t, assert.Err(original.Submit(ctx, "k", "1", profile{"Ann", "Oslo"})))
		assert.Must(t, assert.Err(first.Submit(ctx, "k", "2", profile{"Anne", "Rome"})))

		older, err := first.Submit(ctx, "k", "1", profile{"Ann", "Oslo"})
		assert.Must(t, err)
		assert.EqualSlices(t, older.Events, []profileEvent{edited{"Ann", "Oslo"}})

		newer, err := original.Submit(ctx, "k", "2", profile{"Anne", "Rome"})
		assert.Must(t, err)
		assert.EqualSlices(t, newer.Events, []edited{{"Anne", "Rome"}})
	})
}

func TestSplittingAnEventUnderFaults(t *testing.T) {
	t.Parallel()
	commands := rapid.SampledFrom([]profile{{"Ann", "Oslo"}, {"Ann", "Rome"}, {"Bob", "Oslo"}})
	first := servicesim.For(defineProfiles("profiles", decideEdited), commands)
	second := servicesim.For(defineProfiles("profiles", decideSplit), commands)

	second.Invariant = func(o servicesim.Outcome) error {
		last := map[string]profile{}
		for _, entry := range second.Entries(o) {
			if command, ok := entry.Command.(profile); ok {
				last[entry.Key] = command
			}
		}

		for key, state := range second.States(o) {
			if state != last[key] {
				return fmt.Errorf("%s is %v after the command %v", key, state, last[key])
			}
		}

		return nil
	}

	servicesim.Check(t, first, second)
}
