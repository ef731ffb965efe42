package backends_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

type sums = backends.Log[int, string, int]

// entries returns entries as text, to compare them.
func entries(all []backends.At[string, int]) string {
	var texts []string
	for _, at := range all {
		texts = append(texts, fmt.Sprintf("%d:%s=%d", at.Pos, at.ID, at.Entry))
	}
	slices.Sort(texts)
	return strings.Join(texts, " ")
}

// Logs that go on from the same one do not see what the others have added.
func TestLogsThatPart(t *testing.T) {
	t.Parallel()
	read := backends.NewLog(10, 3, 7, nil, []string{"old", "a", "b", "c", "d"}, []backends.At[string, int]{{Pos: 1, ID: "old", Entry: 5}})
	one := read.Append("a", 1, 11)
	two := one.Append("b", 2, 13)
	other := one.Append("c", 3, 14).Append("d", 4, 18)
	for name, tt := range map[string]struct {
		log   sums
		added string
		own   string
		has   string
		state int
	}{
		"read":  {read, "", "1:old=5", "old", 10},
		"one":   {one, "3:a=1", "1:old=5 3:a=1", "old a", 11},
		"two":   {two, "3:a=1 4:b=2", "1:old=5 3:a=1 4:b=2", "old a b", 13},
		"other": {other, "3:a=1 4:c=3 5:d=4", "1:old=5 3:a=1 4:c=3 5:d=4", "old a c d", 18},
	} {
		var has []string
		for _, id := range []string{"old", "a", "b", "c", "d"} {
			if at, ok := tt.log.Find(id); ok && at.ID == id {
				has = append(has, id)
			}
		}
		if got := strings.Join(has, " "); got != tt.has || entries(tt.log.Added()) != tt.added || entries(tt.log.Own()) != tt.own {
			t.Errorf("%s: got %q, added %q and own %q, want %+v", name, got, entries(tt.log.Added()), entries(tt.log.Own()), tt)
		}
		if want := int64(3 + len(tt.log.Added())); tt.log.Len != want || tt.log.State != tt.state || tt.log.Fence != 7 {
			t.Errorf("%s: got %d entries, state %d and fence %d", name, tt.log.Len, tt.log.State, tt.log.Fence)
		}
	}
}

// A log that grows copies what it has once in a while, and not with every entry.
func TestAppendGrowsLikeASlice(t *testing.T) {
	got := testing.AllocsPerRun(10, func() {
		log := backends.NewLog[int, int, int](0, 0, 0, nil, nil, nil)
		for i := range 1000 {
			log = log.Append(i, i, i)
		}
	})
	if got > 100 {
		t.Errorf("got %v allocations for 1000 entries", got)
	}
}

// A store learns what a commit adds, and that it adds nothing, or an identity twice.
func TestWhatACommitAdds(t *testing.T) {
	t.Parallel()
	read := backends.NewLog[int, string, int](0, 1, 7, nil, []string{"a", "b"}, nil)
	next := read.Append("a", 1, 1).Append("b", 2, 3)
	stored := next.Stored(8, []backends.Mark{{View: "v", Shown: 1}})
	for name, tt := range map[string]struct {
		read, next sums
		want       string
		err        error
	}{
		"two entries":            {read, next, "1:a=1 2:b=2", nil},
		"after a commit":         {stored, stored.Append("c", 3, 6), "3:c=3", nil},
		"a part":                 {read.Append("a", 1, 1), next, "2:b=2", nil},
		"nothing":                {read, read, "", backends.ErrInvalid},
		"nothing after a commit": {stored, stored, "", backends.ErrInvalid},
		"to another log":         {read.Append("x", 1, 1), next, "", backends.ErrInvalid},
		"to a longer log":        {backends.NewLog[int, string, int](0, 2, 7, nil, nil, nil), next, "", backends.ErrInvalid},
		"an identity twice":      {read, next.Append("a", 3, 6), "", backends.ErrCommitted},
		"one that was there":     {stored, stored.Append("a", 3, 6), "", backends.ErrCommitted},
	} {
		if got, err := tt.next.AddedTo(tt.read); entries(got) != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%s: got %q, %v, want %q, %v", name, entries(got), err, tt.want, tt.err)
		}
	}
	if mark, ok := stored.Mark("v"); !ok || mark.Shown != 1 || stored.Fence != 8 {
		t.Errorf("got %+v, %v and fence %d, want those of the store", mark, ok, stored.Fence)
	}
	if mark, ok := stored.Mark("w"); ok || mark != (backends.Mark{}) {
		t.Errorf("got %+v of a view that the store does not know", mark)
	}
}

// An identity that nobody has asked the store for is not taken for a new one, unless the log has no
// entries of before.
func TestWhatNobodyHasAskedFor(t *testing.T) {
	t.Parallel()
	if _, ok := (sums{}).Append("a", 1, 1).Find("b"); ok {
		t.Error("a new log has an entry that nobody has added")
	}
	assert.Panics(t, `ID "b" was not read`, func() {
		backends.NewLog[int, string, int](0, 1, 1, nil, []string{"a"}, nil).Append("a", 1, 1).Find("b")
	})
}

func TestLogStep(t *testing.T) {
	t.Parallel()
	step := backends.LogStep(func(n int) string { return fmt.Sprint(n) },
		func(sum, n int, pos int64) (int, int, string, bool) {
			return sum + n, 10 * n, fmt.Sprint("at ", pos), n > 0
		},
		func(at backends.At[string, int]) string { return fmt.Sprint("again ", at.Pos) })
	log := sums{}
	for _, tt := range []struct {
		input   int
		out     string
		changed bool
		want    string
	}{
		{5, "at 0", true, "0:5=50"},
		{6, "at 1", true, "0:5=50 1:6=60"},
		{5, "again 0", false, "0:5=50 1:6=60"},
		{-1, "at 2", false, "0:5=50 1:6=60"},
	} {
		next, out, changed := step(log, tt.input)
		if log = next; out != tt.out || changed != tt.changed || entries(log.Added()) != tt.want {
			t.Errorf("%d: got %q, %v and %q, want %+v", tt.input, out, changed, entries(log.Added()), tt)
		}
	}
	assert.Equal(t, log.State, 11)
}

func TestMovesAreChecked(t *testing.T) {
	t.Parallel()
	left := func(pos int64) []backends.Left { return []backends.Left{{Pos: 2}, {Pos: pos}} }
	for name, tt := range map[string]struct {
		move  backends.Move
		valid bool
	}{
		"on":                     {backends.Move{Shown: 5}, true},
		"nowhere":                {backends.Move{Shown: 3}, true},
		"back":                   {backends.Move{Shown: 2}, false},
		"with the last left out": {backends.Move{Shown: 5, Left: left(4)}, true},
		"with one beyond it":     {backends.Move{Shown: 5, Left: left(5)}, false},
		"with the first":         {backends.Move{Shown: 5, Left: left(0)}, true},
		"with one before it":     {backends.Move{Shown: 5, Left: left(-1)}, false},
	} {
		if err := tt.move.Check(backends.Mark{View: "v", Shown: 3}); (err == nil) != tt.valid || err != nil && !errors.Is(err, backends.ErrInvalid) {
			t.Errorf("%s: got %v, want it valid: %v", name, err, tt.valid)
		}
	}
	for want, move := range map[string]backends.Move{
		`the checkpoint of view "v" is at offset 3 and cannot move back to 2`:      {Shown: 2},
		`the checkpoint of view "v" is at offset 5 and cannot skip the entry at 6`: {Shown: 5, Left: left(6)},
	} {
		if err := move.Check(backends.Mark{View: "v", Shown: 3}); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// What was parked is tried again with a new budget after a person has said so, and with the old one
// after a commit.
func TestParkedAndOpenedAgain(t *testing.T) {
	t.Parallel()
	parked := backends.Refusal{Since: time.Unix(1, 0), Tries: 3, Cause: "why", Parked: true}
	waits := parked
	waits.Parked = false
	if got := parked.Reopened(); *got != waits || !parked.Parked {
		t.Errorf("after a commit: got %+v, want %+v", *got, waits)
	}
	if got := waits.Reopened(); got != &waits {
		t.Errorf("one that was not parked: got %+v, want it as it was", got)
	}
	if got := (*backends.Refusal)(nil).Reopened(); got != nil {
		t.Errorf("none: got %+v", got)
	}
	again := backends.Reopen([]backends.Left{{Pos: 1, Refusal: waits}, {Pos: 2, Refusal: parked}})
	if len(again) != 1 || again[0].Pos != 2 || again[0].Tries != 0 || again[0].Parked || again[0].Cause != "why" || time.Since(again[0].Since) > time.Hour {
		t.Errorf("got %+v, want the second as if it had just been left out", again)
	}
	if got := (backends.Record[int]{Refused: &parked}).Refusal(); got != parked {
		t.Errorf("got %+v of a record, want %+v", got, parked)
	}
	if got := (backends.Record[int]{}).Refusal(); got != (backends.Refusal{}) {
		t.Errorf("got %+v of a record that was never refused", got)
	}
}

func TestWhatIsRight(t *testing.T) {
	t.Parallel()
	type is = backends.Comparison[string]
	some := []string{"a"}
	if c := (is{Entries: 3, Late: some}); !c.IsRight() {
		t.Errorf("got %+v wrong", c)
	}
	for _, c := range []is{{Missing: some}, {Different: some}, {Orphaned: some}} {
		if c.IsRight() {
			t.Errorf("got %+v right", c)
		}
	}
}
