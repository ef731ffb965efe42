package storetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// Ledger is a store of logs under test: the state of a log is the sum of its entries.
type Ledger interface {
	backends.LogStore[string, int, string, Entry]
	Progress(ctx context.Context, view string) (behind, logs int64, err error)
	Drop(ctx context.Context, view string) error
	Keys(ctx context.Context) iter.Seq2[string, error]
	Trim(ctx context.Context, key string, before int64) (first int64, err error)
	Delete(ctx context.Context, key string, read LedgerLog) error
	Parked(ctx context.Context, view string) iter.Seq2[backends.Parked[string], error]
	Unpark(ctx context.Context, key, view string) error
	Retry(ctx context.Context, key, view string) error
	Discard(ctx context.Context, key, view string, pos int64) error
}

// LedgerLog is a log of a [Ledger].
type LedgerLog = backends.Log[int, string, Entry]

// Logs checks stores of logs. open returns an empty one.
func Logs(t *testing.T, open func() Ledger) {
	for name, check := range map[string]func(*testing.T, Ledger){
		"reads back":               readsBack,
		"one moment":               oneMoment,
		"stale writes":             staleWrites,
		"identities":               identities,
		"nothing added":            nothingAdded,
		"registered views":         registeredViews,
		"moves":                    moves,
		"left out":                 leftOut,
		"dropped views":            droppedViews,
		"late views":               lateViews,
		"stalls":                   stalls,
		"backlogs":                 backlogs,
		"repairs":                  repairs,
		"slow view":                slowTail,
		"strict view":              strictTail,
		"mutating view":            mutatingTail,
		"blocked view":             blockedTail,
		"parked entries":           parkedEntries,
		"a view beside a writer":   viewBesideWriter,
		"trimmed":                  trimmed,
		"trimmed beside others":    trimmedBesideOthers,
		"trimmed while it is read": trimmedWhileRead,
		"deleted":                  deletedLogs,
		"deleted beside others":    deletedBesideOthers,
		"listings":                 listings,
		"ended contexts":           endedContexts,
		"several writers":          severalWriters,
		"move races commit":        moveRacesCommit,
		"register races commit":    registerRacesCommit,
		"skip races trim":          skipRacesTrim,
		"delete races commit":      deleteRacesCommit,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, open())
		})
	}
	t.Run("like memory", func(t *testing.T) {
		t.Parallel()
		likeMemory(t, open)
	})
}

// posted returns log with one more entry for each number.
func posted(log LedgerLog, numbers ...int) LedgerLog {
	for _, n := range numbers {
		id := fmt.Sprint("e", n)
		log = log.Append(id, Entry{ID: id, N: n}, log.State+n)
	}
	return log
}

// writeOn commits entries to log, that of "k", five at a time, until it has last of them, and moves
// the mark of view behind each commit.
func writeOn(t *testing.T, s Ledger, log LedgerLog, last int64, view string) {
	for log.Len < last && !t.Failed() {
		n := int(log.Len)
		next, err := s.Commit(t.Context(), "k", log, posted(log, numbers(n, n+5)...))
		if mark, ok := next.Mark(view); ok && err == nil {
			_, err = s.Move(t.Context(), "k", mark, backends.Move{Shown: next.Len})
		}
		if err != nil {
			t.Errorf("write: %v", err)
		}
		log = next
	}
}

func mustPost(t *testing.T, s Ledger, key string, read LedgerLog, numbers ...int) LedgerLog {
	t.Helper()
	stored, err := s.Commit(t.Context(), key, read, posted(read, numbers...))
	if err != nil {
		t.Fatalf("commit: got %v, want success", err)
	}
	return stored
}

func mustRead(t *testing.T, s Ledger, key string, ids ...string) LedgerLog {
	t.Helper()
	log, err := s.ReadFor(t.Context(), key, ids)
	if err != nil {
		t.Fatalf("read: got %v, want success", err)
	}
	return log
}

func mustRegister(t *testing.T, s Ledger, views ...string) {
	t.Helper()
	for _, view := range views {
		if err := s.Register(t.Context(), view); err != nil {
			t.Fatalf("register: got %v, want success", err)
		}
	}
}

func mustMove(t *testing.T, s Ledger, key string, read backends.Mark, shown int64) backends.Mark {
	t.Helper()
	moved, err := s.Move(t.Context(), key, read, backends.Move{Shown: shown})
	if err != nil {
		t.Fatalf("move: got %v, want success", err)
	}
	return moved
}

// wantLog checks what is held of key: entries of these numbers.
func wantLog(t *testing.T, s Ledger, key string, numbers ...int) {
	t.Helper()
	log, sum := mustRead(t, s, key), 0
	for _, n := range numbers {
		sum += n
	}
	if log.State != sum || log.Len != int64(len(numbers)) {
		t.Errorf("got %d of %d entries, want %d of %d", log.State, log.Len, sum, len(numbers))
	}
	wantEntries(t, s.Entries(t.Context(), key, 0, log.Len+1), 0, numbers...)
}

func wantEntries(t *testing.T, got iter.Seq2[backends.At[string, Entry], error], from int64, numbers ...int) {
	t.Helper()
	var want, held []backends.At[string, Entry]
	for i, n := range numbers {
		id := fmt.Sprint("e", n)
		want = append(want, backends.At[string, Entry]{Pos: from + int64(i), ID: id, Entry: Entry{ID: id, N: n}})
	}
	for at, err := range got {
		if err != nil {
			t.Fatalf("entries: got %v, want success", err)
		}
		held = append(held, at)
	}
	assert.EqualSlices(t, held, want)
}

func wantMark(t *testing.T, log LedgerLog, view string, shown int64, behind bool) {
	t.Helper()
	if m, ok := log.Mark(view); !ok || m.Shown != shown || m.Behind != behind || m.Fence == 0 {
		t.Errorf("mark of %s: got %+v, %v, want shown %d, behind %v", view, m, ok, shown, behind)
	}
}

func readsBack(t *testing.T, s Ledger) {
	if log := mustRead(t, s, "k", "e1"); log.Fence != 0 || log.Len != 0 {
		t.Errorf("a key that is not held: got %+v", log)
	}
	first := mustPost(t, s, "k", LedgerLog{}, 1, 2)
	mustPost(t, s, "other", LedgerLog{}, 1)
	mustPost(t, s, "k", first, 3)
	wantLog(t, s, "k", 1, 2, 3)
	log := mustRead(t, s, "k", "e3", "e4", "e1", "e3")
	for id, want := range map[string]int64{"e1": 0, "e3": 2, "e4": -1} {
		at, ok := log.Find(id)
		if ok != (want >= 0) || ok && (at.Pos != want || at.Entry.ID != id) {
			t.Errorf("%s: got %+v, %v, want it at %d", id, at, ok, want)
		}
	}
	wantEntries(t, s.Entries(t.Context(), "k", 1, 2), 1, 2)
	wantEntries(t, s.Entries(t.Context(), "k", 3, 9), 3)
	wantEntries(t, s.Entries(t.Context(), "nobody", 0, 9), 0)
	many := mustPost(t, s, "many", LedgerLog{}, numbers(0, 700)...)
	wantLog(t, s, "many", numbers(0, 700)...)
	for range s.Entries(t.Context(), "many", 0, many.Len) {
		mustPost(t, s, "many", many, 700) // Nothing is held while a listing yields.
		break
	}
}

func numbers(from, to int) []int {
	all := make([]int, 0, to-from)
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

// oneMoment reads a log that grows all the time, with all its entries to be.
func oneMoment(t *testing.T, s Ledger) {
	const last, stretch = 500, 100
	mustRegister(t, s, "view")
	var ids []string
	for _, n := range numbers(0, last) {
		ids = append(ids, fmt.Sprint("e", n))
	}
	log := mustPost(t, s, "k", LedgerLog{}, 0)

	// On a busy machine, a single writer could finish before the first read begins.
	for log.Len < last && !t.Failed() {
		log = readWhileGrowing(t, s, log, log.Len+stretch, ids)
	}
}

// readWhileGrowing extends log to last entries, and meanwhile checks that each read for ids shows one moment. It returns
// the final read.
func readWhileGrowing(t *testing.T, s Ledger, log LedgerLog, last int64, ids []string) (read LedgerLog) {
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { writeOn(t, s, log, last, "view") })
	for read.Len < last && !t.Failed() {
		read = mustRead(t, s, "k", ids...)
		if read.State != int(read.Len*(read.Len-1)/2) {
			t.Errorf("got state %d for %d entries", read.State, read.Len)
		}
		if mark, ok := read.Mark("view"); !ok || mark.Shown > read.Len || mark.Behind != (mark.Shown < read.Len) {
			t.Errorf("got mark %+v for %d entries", mark, read.Len)
		}
		for i, id := range ids {
			if _, ok := read.Find(id); ok != (int64(i) < read.Len) {
				t.Fatalf("found %s of %d entries: %v", id, read.Len, ok)
			}
		}
	}
	return read
}

func wantClass(t *testing.T, what string, err, class error) {
	t.Helper()
	if e, ok := errors.AsType[*backends.Error](err); !ok || !errors.Is(e.Class, class) {
		t.Errorf("%s: got %v, want %v", what, err, class)
	}
}

func staleWrites(t *testing.T, s Ledger) {
	ctx := t.Context()
	mustRegister(t, s, "view")
	never := mustPost(t, s, "other", LedgerLog{}, 1)
	_, err := s.Commit(ctx, "k", never, posted(never, 2))
	wantClass(t, "a commit to a key that is not held", err, backends.ErrConflict)
	_, err = s.Move(ctx, "k", never.Marks[0], backends.Move{})
	wantClass(t, "a move for a key that is not held", err, backends.ErrConflict)
	first := mustPost(t, s, "k", LedgerLog{}, 1)
	mustPost(t, s, "k", first, 2)
	for _, read := range []LedgerLog{{}, first} {
		_, err := s.Commit(ctx, "k", read, posted(read, 3))
		wantClass(t, "a stale commit", err, backends.ErrConflict)
	}
	wantLog(t, s, "k", 1, 2)

	mark := first.Marks[0]
	moved := mustMove(t, s, "k", mark, 1)
	for _, read := range []backends.Mark{mark, {View: "view"}, {View: "unknown", Fence: moved.Fence}} {
		_, err := s.Move(ctx, "k", read, backends.Move{Shown: 2})
		wantClass(t, "a stale move", err, backends.ErrConflict)
	}
	wantMark(t, mustRead(t, s, "k"), "view", 1, true)
}

// identities has callers that do not look for an identity before they add it.
func identities(t *testing.T, s Ledger) {
	mustPost(t, s, "k", LedgerLog{}, 1, 2)
	held := mustRead(t, s, "k")
	for what, next := range map[string]LedgerLog{"held": posted(held, 3, 1), "added twice": posted(held, 3, 3)} {
		_, err := s.Commit(t.Context(), "k", held, next)
		wantClass(t, what, err, backends.ErrRefused)
		if !errors.Is(err, backends.ErrCommitted) || !failure.IsPermanent(err) {
			t.Errorf("%s: got %v, want it refused for good", what, err)
		}
		if now := mustRead(t, s, "k"); now.Fence != held.Fence {
			t.Errorf("%s: got fence %d, want %d as before", what, now.Fence, held.Fence)
		}
		wantLog(t, s, "k", 1, 2)
	}
	_, err := s.Commit(t.Context(), "new", LedgerLog{}, posted(LedgerLog{}, 1, 1))
	wantClass(t, "added twice to a new key", err, backends.ErrRefused)
	mustPost(t, s, "new", LedgerLog{}, 1)
	mustPost(t, s, "k", held, 3)
	wantLog(t, s, "k", 1, 2, 3)
}

func nothingAdded(t *testing.T, s Ledger) {
	first := mustPost(t, s, "k", LedgerLog{}, 1)
	second := mustPost(t, s, "k", first, 2)
	changed := second
	changed.State = 7
	for what, next := range map[string]LedgerLog{"the same": second, "another state": changed, "an older one": first, "none": {}} {
		_, err := s.Commit(t.Context(), "k", second, next)
		wantClass(t, what, err, backends.ErrRefused)
		if !failure.IsPermanent(err) {
			t.Errorf("%s: got %v, want it refused for good", what, err)
		}
	}
	held := mustRead(t, s, "k")
	_, err := s.Commit(t.Context(), "k", held, posted(LedgerLog{}, 3))
	wantClass(t, "added to another log", err, backends.ErrRefused)
	wantLog(t, s, "k", 1, 2)
}

func registeredViews(t *testing.T, s Ledger) {
	if log := mustPost(t, s, "old", LedgerLog{}, 1); len(log.Marks) != 0 {
		t.Errorf("before any view: got marks %v", log.Marks)
	}
	mustRegister(t, s, "one", "two")
	old := mustRead(t, s, "old")
	wantMark(t, old, "one", 0, true)
	one, _ := old.Mark("one")
	mustMove(t, s, "old", one, 1)
	mustRegister(t, s, "one", "three")
	for _, log := range []LedgerLog{mustPost(t, s, "new", LedgerLog{}, 1, 2), mustRead(t, s, "new")} {
		if len(log.Marks) != 3 {
			t.Errorf("a new key: got marks %v, want three", log.Marks)
		}
		for _, view := range []string{"one", "two", "three"} {
			wantMark(t, log, view, 0, true)
		}
	}
	wantMark(t, mustRead(t, s, "old"), "one", 1, false)
}

func moves(t *testing.T, s Ledger) {
	ctx := t.Context()
	mustRegister(t, s, "fast", "slow")
	log := mustPost(t, s, "k", LedgerLog{}, 1, 2)
	fast, _ := log.Mark("fast")
	slow, _ := log.Mark("slow")
	fast = mustMove(t, s, "k", fast, 2)
	if fast.Behind {
		t.Errorf("a view of all entries: got %+v, want it not to be behind", fast)
	}
	log = mustRead(t, s, "k")
	second := mustPost(t, s, "k", log, 3)
	wantMark(t, second, "fast", 2, true)

	// The commit changed neither mark, and took nothing back when the marks of before are moved.
	if slow = mustMove(t, s, "k", slow, 2); !slow.Behind {
		t.Errorf("2 of 3 entries: got %+v, want it behind", slow)
	}
	fast = mustMove(t, s, "k", fast, 2)
	if got := collect(t, s.Behind(ctx, "fast")); !fast.Behind || !slices.Equal(got, []string{"k"}) {
		t.Errorf("2 of 3 entries: got %+v and %v listed, want it behind", fast, got)
	}
	for _, shown := range []int64{1, 4, -1} {
		_, err := s.Move(ctx, "k", fast, backends.Move{Shown: shown})
		wantClass(t, fmt.Sprintf("from 2 to %d of 3", shown), err, backends.ErrRefused)
		if !failure.IsPermanent(err) {
			t.Errorf("from 2 to %d of 3: got %v, want it refused for good", shown, err)
		}
	}
	log = mustRead(t, s, "k")
	wantMark(t, log, "fast", 2, true)
	wantMark(t, log, "slow", 2, true)
	mustMove(t, s, "k", fast, 3)
	if got := collect(t, s.Behind(ctx, "fast")); len(got) != 0 {
		t.Errorf("all are shown: got %v listed, want none", got)
	}
	if got := collect(t, s.Behind(ctx, "slow")); !slices.Equal(got, []string{"k"}) {
		t.Errorf("the other view: got %v listed, want k", got)
	}
	wantMark(t, mustPost(t, s, "k", mustRead(t, s, "k"), 4), "fast", 3, true)
}

// leftOut has a view leave out entries, try them again, and show them in the end.
func leftOut(t *testing.T, s Ledger) {
	ctx, since := t.Context(), time.UnixMilli(1_700_000_000_123)
	mustRegister(t, s, "view", "other")
	log := mustPost(t, s, "k", LedgerLog{}, numbers(0, 5)...)
	mark, _ := log.Mark("view")
	want := func(what string, shown int64, left ...backends.Left) {
		t.Helper()
		got, err := s.Left(ctx, "k", "view")
		same := func(a, b backends.Left) bool {
			return a.Since.Equal(b.Since) && a.Pos == b.Pos && a.Tries == b.Tries && a.Cause == b.Cause
		}
		if err != nil || !slices.EqualFunc(got, left, same) {
			t.Errorf("%s: got %v, %v, want %v", what, got, err, left)
		}
		behind := shown < 5 || len(left) > 0
		stored, _ := mustRead(t, s, "k").Mark("view")
		if stored != mark || mark.Shown != shown || mark.Left != len(left) || mark.Behind != behind {
			t.Errorf("%s: got %+v, and %+v read, want shown %d and %d left", what, mark, stored, shown, len(left))
		}
		if got := collect(t, s.Behind(ctx, "view")); (len(got) == 1) != behind {
			t.Errorf("%s: got %v listed, want it listed: %v", what, got, behind)
		}
	}
	move := func(next backends.Move) {
		t.Helper()
		moved, err := s.Move(ctx, "k", mark, next)
		if err != nil {
			t.Fatalf("move: got %v, want success", err)
		}
		mark = moved
	}
	one := backends.Left{Pos: 1, Refusal: backends.Refusal{Since: since, Tries: 1, Cause: "no"}}
	three := backends.Left{Pos: 3, Refusal: backends.Refusal{Since: since, Tries: 1}}
	for _, pos := range []int64{-1, 2, 3} {
		_, err := s.Move(ctx, "k", mark, backends.Move{Shown: 2, Left: []backends.Left{{Pos: pos}}})
		wantClass(t, fmt.Sprint("left out at ", pos, " of 2"), err, backends.ErrRefused)
	}
	want("refused moves", 0)
	stale := mark
	move(backends.Move{Shown: 4, Left: []backends.Left{three, one}})
	want("two left out", 4, one, three)
	_, err := s.Move(ctx, "k", stale, backends.Move{Shown: 5, Done: []int64{1, 3}})
	wantClass(t, "a stale move", err, backends.ErrConflict)
	_, err = s.Move(ctx, "k", mark, backends.Move{Shown: 6, Done: []int64{1, 3}})
	wantClass(t, "a move beyond the log", err, backends.ErrRefused)
	want("moves that failed", 4, one, three)
	three.Tries, three.Cause = 2, "still not"
	move(backends.Move{Shown: 5, Left: []backends.Left{three}, Done: []int64{1, 2}})
	want("one tried again, and one done", 5, three)
	move(backends.Move{Shown: 5, Done: []int64{3}})
	want("all done", 5)
	if left, err := s.Left(ctx, "k", "other"); err != nil || len(left) > 0 {
		t.Errorf("another view: got %v, %v, want none", left, err)
	}
}

func wantProgress(t *testing.T, s Ledger, view string, behind, logs int64) {
	t.Helper()
	if gotBehind, gotLogs, err := s.Progress(t.Context(), view); gotBehind != behind || gotLogs != logs || err != nil {
		t.Errorf("progress of %s: got %d of %d, %v, want %d of %d", view, gotBehind, gotLogs, err, behind, logs)
	}
}

func droppedViews(t *testing.T, s Ledger) {
	ctx := t.Context()
	wantProgress(t, s, "view", 0, 0)
	mustRegister(t, s, "view", "other")
	log := mustPost(t, s, "k", LedgerLog{}, 1, 2)
	mustPost(t, s, "k2", LedgerLog{}, 1)
	wantProgress(t, s, "view", 2, 2)
	old, _ := log.Mark("view")
	old, err := s.Move(ctx, "k", old, backends.Move{Shown: 2, Left: []backends.Left{{Pos: 0}}})
	assert.Must(t, err)
	wantProgress(t, s, "view", 2, 2)
	shown := mustMove(t, s, "k2", mustRead(t, s, "k2").Marks[0], 1)
	wantProgress(t, s, shown.View, 1, 2)
	for range 2 {
		assert.Must(t, s.Drop(ctx, "view"))
	}
	wantProgress(t, s, "view", 2, 2)
	_, err = s.Move(ctx, "k", old, backends.Move{Shown: 2})
	wantClass(t, "a move of a dropped view", err, backends.ErrConflict)
	for _, log := range []LedgerLog{mustPost(t, s, "k", log, 3), mustRead(t, s, "k"), mustPost(t, s, "k3", LedgerLog{}, 1)} {
		if len(log.Marks) != 1 || log.Marks[0].View != "other" {
			t.Errorf("got marks %+v, want only that of the other view", log.Marks)
		}
	}

	// A new view of this name has nothing of the old one, and no mark gets a fence again: a move
	// that was under way would pass for one of the new view.
	mustRegister(t, s, "view")
	wantMark(t, mustRead(t, s, "k"), "view", 0, true)
	for range 5 {
		mark, _ := mustRead(t, s, "k").Mark("view")
		if mark.Left != 0 || mark.Fence == old.Fence {
			t.Errorf("got %+v after %+v, want a new view", mark, old)
		}
		mustMove(t, s, "k", mark, 1)
	}
	if left, err := s.Left(ctx, "k", "view"); err != nil || len(left) > 0 {
		t.Errorf("got %v, %v left out, want none", left, err)
	}
}

// viewBesideWriter registers a view of many logs, builds it, and drops it in the middle and again
// at the end, while others make new logs.
func viewBesideWriter(t *testing.T, s Ledger) {
	const before, during = 200, 100
	for n := range before {
		mustPost(t, s, fmt.Sprint("old", n), LedgerLog{}, 1)
	}
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := range during {
			if _, err := s.Commit(t.Context(), fmt.Sprint("new", n), LedgerLog{}, posted(LedgerLog{}, 1)); err != nil {
				t.Errorf("commit: %v", err)
			}
		}
	})
	build := func(most int) (built int) {
		mustRegister(t, s, "late")
		for key, err := range s.Behind(t.Context(), "late") {
			if err != nil || built == most {
				return built
			}
			mark, _ := mustRead(t, s, key).Mark("late")
			mustMove(t, s, key, mark, 1)
			built++
		}
		return built
	}
	build(before / 2)
	if err := s.Drop(t.Context(), "late"); err != nil {
		t.Errorf("drop: %v", err)
	}
	writer.Wait()
	wantProgress(t, s, "late", before+during, before+during)
	if built := build(-1); built != before+during {
		t.Errorf("got %d logs built anew, want %d", built, before+during)
	}
	wantProgress(t, s, "late", 0, before+during)
}

// listings lists more keys than any store reads in one page, and finishes each while the rest are
// listed.
func listings(t *testing.T, s Ledger) {
	const many = 300
	mustRegister(t, s, "view", "other")
	var all sync.WaitGroup
	for i := range many {
		all.Go(func() {
			if _, err := s.Commit(t.Context(), fmt.Sprint(i), LedgerLog{}, posted(LedgerLog{}, 1)); err != nil {
				t.Errorf("commit: %v", err)
			}
		})
	}
	all.Wait()
	listed := map[string]bool{}
	for key, err := range s.Behind(t.Context(), "view") {
		if err != nil || listed[key] {
			t.Fatalf("got %q, %v, listed before: %v", key, err, listed[key])
		}
		listed[key] = true
		mark, _ := mustRead(t, s, key).Mark("view")
		mustMove(t, s, key, mark, 1)
	}
	if keys := collect(t, s.Keys(t.Context())); len(keys) != many || !slices.Equal(slices.Sorted(maps.Keys(listed)), keys) {
		t.Errorf("got %d keys in all, want the same %d", len(keys), many)
	}
	left, other, unknown := collect(t, s.Behind(t.Context(), "view")), collect(t, s.Behind(t.Context(), "other")), collect(t, s.Behind(t.Context(), "unknown"))
	if len(listed) != many || len(left) != 0 || len(other) != many || len(unknown) != 0 {
		t.Errorf("got %d keys listed, %d left, %d of another view, %d of an unknown one, want %d, 0, %[5]d, 0", len(listed), len(left), len(other), len(unknown), many)
	}
}

func endedContexts(t *testing.T, s Ledger) {
	mustRegister(t, s, "view")
	log := mustPost(t, s, "k", LedgerLog{}, 1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.Read(ctx, "k")
	wantClass(t, "read", err, backends.ErrUnknown)
	_, err = s.Commit(ctx, "k", log, posted(log, 2))
	wantClass(t, "commit", err, backends.ErrUnknown)
	_, err = s.Move(ctx, "k", log.Marks[0], backends.Move{Shown: 1})
	wantClass(t, "move", err, backends.ErrUnknown)
	_, err = s.Left(ctx, "k", "view")
	wantClass(t, "left", err, backends.ErrUnknown)
	_, _, err = s.Progress(ctx, "view")
	wantClass(t, "progress", err, backends.ErrUnknown)
	wantClass(t, "drop", s.Drop(ctx, "view"), backends.ErrUnknown)
	_, err = s.Trim(ctx, "k", 1)
	wantClass(t, "trim", err, backends.ErrUnknown)
	wantClass(t, "delete", s.Delete(ctx, "k", log), backends.ErrUnknown)
	wantClass(t, "register", s.Register(ctx, "late"), backends.ErrUnknown)
	err = nil
	for _, err = range s.Entries(ctx, "k", 0, 1) {
	}
	wantClass(t, "entries", err, backends.ErrUnknown)
	err = nil
	for _, err = range s.Behind(ctx, "view") {
	}
	wantClass(t, "behind", err, backends.ErrUnknown)
	err = nil
	for _, err = range s.Keys(ctx) {
	}
	wantClass(t, "keys", err, backends.ErrUnknown)
}

// summing appends entries, and returns their offsets.
var summing = fold.New[*backends.Error](Entry.Ident, Ledger.Read,
	backends.LogStep(Entry.Ident,
		func(sum int, e Entry, pos int64) (int, Entry, int64, bool) { return sum + e.N, e, pos, true },
		func(at backends.At[string, Entry]) int64 { return at.Pos }),
	Ledger.Commit, schedule.Exponential(time.Millisecond).Capped(20*time.Millisecond).Jittered()).
	For(Ledger.ReadFor)

// severalWriters has writers submit the same entries at once, as a client does that has missed its
// answer, each through a fold.
func severalWriters(t *testing.T, s Ledger) {
	const writers, each = 4, 30
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	var mu sync.Mutex
	places := map[string]int64{} // By identity, as the calls returned them.
	var all sync.WaitGroup
	for range writers {
		all.Go(func() {
			for n := range each {
				id := fmt.Sprint(n)
				got, err := summing.Provide(s).Call(ctx, "k", []Entry{{ID: id, N: 1}, {ID: id + "b", N: 1}})
				if err != nil {
					t.Errorf("entry %s: %v", id, err)
					return
				}
				mu.Lock()
				for i, id := range []string{id, id + "b"} {
					if at, ok := places[id]; ok && at != got[i] {
						t.Errorf("entry %s: committed at %d and at %d", id, at, got[i])
					}
					places[id] = got[i]
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	log, next := mustRead(t, s, "k"), int64(0)
	for at, err := range s.Entries(t.Context(), "k", 0, log.Len) {
		if err != nil || at.Pos != next || at.Pos != places[at.ID] {
			t.Fatalf("got %+v, %v, want the entry at %d, which was returned as %d", at, err, next, places[at.ID])
		}
		next++
	}
	if next != 2*each || log.Len != next || log.State != 2*each {
		t.Errorf("got %d entries, length %d and state %d, want %d", next, log.Len, log.State, 2*each)
	}
}

// sortedMarks returns the marks of a log without their fences, by the names of their views.
func sortedMarks(log LedgerLog) []backends.Mark {
	marks := map[string]backends.Mark{}
	for _, m := range log.Marks {
		m.Fence = 0
		marks[m.View] = m
	}
	var all []backends.Mark
	for _, view := range slices.Sorted(maps.Keys(marks)) {
		all = append(all, marks[view])
	}
	return all
}
