package stepcheck_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

// long runs the long histories of a subject in place of its short ones.
type long struct{ subject }

func (l long) Check(t *testing.T, tb rapid.TB) { l.CheckLong(t, tb) }

// after50 returns a step that counts its first 50 inputs, and leaves the others to late.
func after50(late func(lossy) (lossy, int, error)) subject {
	return of(func(s lossy, _ deposit) (lossy, int, error) {
		if s.Kept < 50 {
			return lossy{Kept: s.Kept + 1}, 0, nil
		}
		return late(s)
	})
}

func TestMistakesInOldStates(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("each mistake takes a long history")
	}

	tests := map[string]subject{
		`input alone.*row was 2\d+, and is now 2000`: after50(func(s lossy) (lossy, int, error) { return s, time.Now().UTC().Year(), nil }),
		`rows\[50\].Lost was 1`:                      of(func(n int, _ deposit) (int, lossy, error) { return n + 1, lossy{Lost: n / 50}, nil }),
		`state.Lost was 1`: after50(func(s lossy) (lossy, int, error) {
			s.Lost++
			return s, 0, nil
		}),
		`invariant holds.*earlier lines are omitted`:     holding(addsUp, func(sum int, _ deposit) (int, int, error) { return min(sum+1, 100), 1, nil }),
		`a later step changed the row of i\d+: row\[0\]`: of(reusesBuffer),
	}
	for want, s := range tests {
		mustFail(t, long{s}, want)
	}
}

func TestLongHistoriesSayWhyTheyEnd(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("a pass takes all histories")
	}

	drawing := func(numbers *rapid.Generator[int]) subject {
		s := booking(nil, outbox.Config{})
		s.Inputs = rapid.Map(numbers, func(n int) deposit { return deposit{ID: fmt.Sprint(n)} })
		return s
	}
	tests := []struct {
		name, want string
		subject    subject
	}{
		{"few IDs", "accepted 3 of.*draw from more IDs", drawing(rapid.IntRange(1, 3))},
		{"a picky filter", "accepted 300 of", drawing(rapid.Int().Filter(func(n int) bool { return n%10 == 7 }))},
		{"a generator that gives up", "the generator failed", drawing(rapid.Int().Filter(func(int) bool { return false }))},
		{"a counter that wraps", "accepted 300 of", of(func(n int, _ deposit) (int, int, error) { return 3*n + 1, 0, nil })},
		{"a final state", "accepted 50 of.*InputFor", after50(func(s lossy) (lossy, int, error) { return s, 0, errors.New("closed") })},
		{"a state that grows fast", `accepted \d\d? of.*set Length`, of(func(s accounts, d deposit) (accounts, int, error) {
			return with(s, deposit{Account: d.ID + strings.Repeat("x", 10_000)}), 0, nil
		})},
	}
	for _, test := range tests {
		said, failed := record(t, long{test.subject})
		if failed || !regexp.MustCompile(test.want).MatchString(said) {
			t.Errorf("%s: got %s, want a pass with %q", test.name, said, test.want)
		}
	}
}

func TestALongHistoryCallsTheStepFiveTimesForEachInput(t *testing.T) {
	t.Parallel()
	calls := 0
	count := func(n int, _ deposit) (int, int, error) {
		calls++
		return n + 1, n, nil
	}

	said, _ := record(t, long{stepcheck.Subject[int, deposit, int]{Write: outbox.New(deposit.id, count, outbox.Config{}), Inputs: deposits(), Length: 50}})
	if accepted := 50 * strings.Count(said, "accepted 50 of"); calls == 0 || calls > 5*accepted {
		t.Errorf("got %d calls for %d inputs", calls, accepted)
	}
}

func TestAnInvariantMayChangeTheRowsOfALongHistory(t *testing.T) {
	t.Parallel()
	consume := func(_ []int, rows [][]int) error {
		if rows[0][0] != 1 {
			return errors.New("the first row is wrong")
		}
		clear(rows[0])
		return nil
	}
	step := func([]int, deposit) ([]int, []int, error) { return nil, []int{1}, nil }

	write := outbox.New(deposit.id, step, outbox.Config{})
	stepcheck.Subject[[]int, deposit, []int]{Write: write, Inputs: deposits(), Invariant: consume, Length: 5}.CheckLong(t, t)
}
