package outbox_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// This file tests the rows that a step of NewWithRefs gets. A memo names the words of its text.

type memoStep = func(state []string, m memo, earlier func(string) (memo, bool)) ([]string, memo, error)

func memosWithRefs(step memoStep) outbox.Pipeline[[]string, memo, memo] {
	refs := func(m memo) []string { return strings.Fields(m.Text) }
	return outbox.NewWithRefs(memo.id, refs, step, outbox.Config{Retry: noRetries})
}

// lateFind is a table on which something happens between the next Get and its Find.
type lateFind struct {
	outbox.Table[memo]
	meanwhile func()
}

func (l *lateFind) Find(ctx context.Context, key string, ids []string) (map[string]memo, error) {
	if meanwhile := l.meanwhile; meanwhile != nil {
		l.meanwhile = nil
		meanwhile()
	}

	// The context would let the Store tell the fold what a table of a user's own does not.
	return l.Table.Find(context.Background(), key, ids)
}

func TestARowThatIsNewerThanTheStateLeadsToNoAnswer(t *testing.T) {
	t.Parallel()
	for name, confused := range map[string]func() ([]string, memo, error){
		"a rejection":                    func() ([]string, memo, error) { return nil, memo{}, errors.New("confused") },
		"a panic":                        func() ([]string, memo, error) { panic("confused") },
		"a state that cannot be encoded": func() ([]string, memo, error) { return []string{"\xff"}, memo{}, nil },
		"a row that is too large":        func() ([]string, memo, error) { return nil, memo{Text: strings.Repeat("x", 1<<20)}, nil },
	} {
		for _, batch := range [][]memo{{{ID: "r", Text: "a"}}, {{ID: "b"}, {ID: "r", Text: "a"}, {ID: "c"}}} {
			t.Run(name, func(t *testing.T) {
				confusions := 0
				write := memosWithRefs(func(ids []string, m memo, earlier func(string) (memo, bool)) ([]string, memo, error) {
					if _, found := earlier(m.Text); found && !slices.Contains(ids, m.Text) {
						confusions++
						return confused()
					}
					return append(ids, m.ID), memo{Tags: ids}, nil
				})

				store := outbox.InMemory[memo]()
				table := &lateFind{Table: store}
				table.meanwhile = func() { assert.Value(write.Provide(store).Call(t.Context(), "k", []memo{{ID: "a"}})) }

				// A batch that has something to write meets a conflict, for which it needs a retry.
				write.Fold.Retry = schedule.Recurs(1)
				outcomes, err := write.Provide(table).Call(t.Context(), "k", batch)

				assert.Must(t, err)
				assert.Equal(t, confusions > 0, true)
				for _, outcome := range outcomes {
					assert.Must(t, outcome.Result.Rejection)
					assert.Equal(t, outcome.Result.Row.Tags[0], "a")
				}
			})
		}
	}
}

func TestAStepCannotChangeAnEarlierRow(t *testing.T) {
	t.Parallel()

	// "edit" changes the row in place. "keep" makes its tags the state, which "clear" changes in place.
	write := memosWithRefs(func(state []string, m memo, earlier func(string) (memo, bool)) ([]string, memo, error) {
		row, _ := earlier(m.Text)
		switch m.ID {
		case "a":
			return state, memo{Tags: []string{"original"}}, nil
		case "edit":
			row.Tags[0] = "edited"
		case "keep":
			state = row.Tags
		case "clear":
			clear(state)
		}
		return state, row, nil
	})

	for _, changes := range [][]memo{{{ID: "edit", Text: "a"}}, {{ID: "keep", Text: "a"}, {ID: "clear"}}} {
		for _, storedBefore := range []bool{false, true} {
			store := outbox.InMemory[memo]()
			call := write.Provide(store).Call
			if storedBefore {
				assert.Value(call(t.Context(), "k", []memo{{ID: "a"}}))
			}

			batch := slices.Concat([]memo{{ID: "a"}}, changes, []memo{{ID: "read", Text: "a"}, {ID: "a"}})
			outcomes := assert.Value(call(t.Context(), "k", batch))
			stored := assert.Value(store.Find(t.Context(), "k", []string{"a"}))

			for _, row := range []memo{outcomes[0].Result.Row, outcomes[len(batch)-2].Result.Row, outcomes[len(batch)-1].Result.Row, stored["a"]} {
				assert.EqualSlices(t, row.Tags, []string{"original"})
			}
		}
	}
}
