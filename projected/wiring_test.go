package projected_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestWiringMistakesPanic(t *testing.T) {
	t.Parallel()
	other := projected.Tail("other", (*shelf).put)
	for want, build := range map[string]func(){
		`two views are named "shelf"`: func() { projected.Views(onShelf, onShelf) },
		`two views are named "other"`: func() { projected.Views(projected.Views(onShelf, other), other) },
		`not made by Tail or InTx`:    func() { projected.Views(onShelf).Strict() },
		`Skipping: the view`:          func() { projected.Views(onShelf).Skipping() },
	} {
		assert.Panics(t, want, build)
	}
}

func TestSweeperOfAnotherView(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		other := projected.Tail("other", (*shelf).put)
		assert.Must(t, other.Register(s, t.Context()))
		s.commitOnly(t, 0, 1)
		right, wrong := s.sweeper(onShelf), projected.NewSweeper(stock, s, other.PendingKeys)
		sweep(t, right)
		sweep(t, wrong)
		time.Sleep(3 * time.Second)
		if err := wrong.Health(); !strings.Contains(fmt.Sprint(err), `PendingKeys of the view "other"`) || right.Health() != nil {
			t.Errorf("got %v and %v, want only the first to report the wrong view", err, right.Health())
		}
	})
}

// The memory store keeps the values that it is given, so it shows any change that a view makes.
func TestViewsGetCopies(t *testing.T) {
	t.Parallel()
	type (
		tags  = map[string]int
		store = *memory.LogStore[string, tags, string, tags]
	)
	rows := projected.Tail("rows", func(_ store, _ context.Context, _ string, rows []backends.At[string, tags]) []error {
		clear(rows[0].Entry)
		return []error{nil}
	})
	state := projected.StateView("state", func(_ store, _ context.Context, _ string, state tags, _ int64) error {
		clear(state)
		return nil
	})
	s, input := memory.NewLog[string, tags, string, tags](), tags{"a": 1}
	write := projected.OnLogs(func(tags) string { return "id" },
		func(_, in tags, _ int64) (tags, tags, int, bool) { return in, in, 0, true },
		func(backends.At[string, tags]) int { return 0 }, schedule.Stop(), projected.Views(rows, state))
	_, callErr := write.Provide(s).Call(t.Context(), "k", []tags{input})
	log, readErr := s.ReadFor(t.Context(), "k", []string{"id"})
	_, rowsErr := rows.Restore(s, t.Context(), "k", log, []string{"id"})
	_, stateErr := state.Restore(s, t.Context(), "k", log, nil)
	if err := errors.Join(callErr, readErr, rowsErr, stateErr); err != nil || len(input) != 1 || len(log.State) != 1 {
		t.Errorf("got the input %v, the state %v, %v, want both unchanged", input, log.State, err)
	}
}
