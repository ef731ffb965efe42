package stepcheck

import (
	"context"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
)

// wrongOnce alters the rows that one call of Find returns.
type wrongOnce struct {
	outbox.Table[int]
	countdown int
}

func (w *wrongOnce) Find(ctx context.Context, key string, ids []string) (map[string]int, error) {
	rows, err := w.Table.Find(ctx, key, ids)

	w.countdown--
	if w.countdown == 0 {
		return map[string]int{ids[0]: 9}, nil
	}
	return rows, err
}

// A table that is always wrong fails several comparisons, so it does not show that each of them works.
func TestEachComparisonByItself(t *testing.T) {
	t.Parallel()
	constant := func(int, int) (int, int, error) { return 0, 7, nil }
	sentTwice := plan{{duplicate: 1}}

	for n, want := range []string{
		"i1 got 9 as a duplicate, and in the model 7.",
		"the table has the row 9 for i1", // when the call returns Projected
		"i1 got 9 as a duplicate, and in the model 7 as a duplicate.",
		"the table has the row 9 for i1", // at the end
	} {
		s := Subject[int, int, int]{
			Write: outbox.New(strconv.Itoa, constant, outbox.Config{}),
			Table: &wrongOnce{outbox.InMemory[int](), n + 1},
		}

		got := s.withDefaults().play(t, sentTwice, &tally{}).broken
		if got == nil || !strings.Contains(got.Error(), want) {
			t.Errorf("Find %d is wrong: got %v, want %s", n+1, got, want)
		}
	}
}

func TestHistoriesResendCommitsWhereAnOutboxDoes(t *testing.T) {
	t.Parallel()
	count := func(n, _ int) (int, int, error) { return n + 1, n + 1, nil }
	plans := plansOf(rapid.IntRange(0, 1000).AsAny())

	for name, tt := range map[string]struct {
		table   outbox.Table[int]
		window  int
		resends bool
	}{
		"the default table": {resends: true},
		"a user's table":    {table: struct{ outbox.Table[int] }{outbox.InMemory[int]()}, resends: true},
		"a bundled store":   {table: outbox.InMemory[int]()},
		"a window":          {window: 100},
	} {
		s := Subject[int, int, int]{Write: outbox.New(strconv.Itoa, count, outbox.Config{Window: tt.window}), Table: tt.table}.withDefaults()

		var reached tally
		for seed := range 100 {
			if broken := s.play(t, plans.Example(seed), &reached).broken; broken != nil {
				t.Fatalf("%s, seed %d: %v", name, seed, broken)
			}
		}

		if stored, overtaken := reached.storedResends, reached.overtakenResends; (stored > 0) != tt.resends || (overtaken > 0) != tt.resends {
			t.Errorf("%s: got %d stored and %d overtaken resends, want some of each: %t", name, stored, overtaken, tt.resends)
		}
	}
}
