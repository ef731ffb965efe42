package sim

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/kit"
)

// logStore is a pointer, like the stores that wrap it, because the kits of all pointer types share their compiled code.
type logStore = *memory.LogStore[string, int, string, string]

// Package memory runs these kits in full.
func TestKitsFindOptionalMethods(t *testing.T) {
	t.Parallel()
	rows := ForRowStore(func(*testing.T) rowStore {
		return memory.NewRows[string](EachName, func(name string) string { return name })
	}, rowStore.Rows)
	views := ForViewStore(func(*testing.T) *memory.Store[string, []string, []string] {
		return memory.New[string](slices.Clone[[]string])
	}, (*memory.Store[string, []string, []string]).View)
	logs := ForLogStore(func(*testing.T) logStore { return memory.NewLog[string, int, string, string]() })
	if rows.Delete == nil || rows.Park == nil || views.Delete == nil || views.Park == nil || logs.Delete == nil || logs.Park != nil {
		t.Error("a kit does not set Delete or Park as the methods of its store say")
	}
}

// torn is a store of logs in which one method fails, or skips an entry.
type torn struct {
	logStore
	fails string
}

var errTorn = errors.New("torn")

func (s *torn) err(method string) error {
	if s.fails == method {
		return errTorn
	}
	return nil
}

func (s *torn) Read(ctx context.Context, key string) (backends.Log[int, string, string], error) {
	log, err := s.logStore.Read(ctx, key)
	return log, errors.Join(err, s.err("read"))
}

func (s *torn) Left(ctx context.Context, key, view string) ([]backends.Left, error) {
	left, err := s.logStore.Left(ctx, key, view)
	return left, errors.Join(err, s.err("left"))
}

func (s *torn) Entries(ctx context.Context, key string, from, until int64) iter.Seq2[backends.At[string, string], error] {
	return func(yield func(backends.At[string, string], error) bool) {
		for at, err := range s.logStore.Entries(ctx, key, from, until) {
			if s.fails == "a gap" {
				at.Pos++
			}
			if !yield(at, errors.Join(err, s.err("entries"))) {
				return
			}
		}
	}
}

// TestErrorsOfLogs has what the kit gets from a log with two entries, the first of which is left out.
func TestErrorsOfLogs(t *testing.T) {
	t.Parallel()
	tests := []struct{ fails, record, view string }{
		{"", "[a b] <nil>", "[b] <nil>"},
		{"read", "[] torn", "[] torn"},
		{"left", "[a b] <nil>", "[b] torn"},
		{"entries", "[] torn", "[] torn"},
		{"a gap", "[] sim: the entry \"a\" is at 1, after 0 entries", "[] sim: the entry \"a\" is at 1, after 0 entries"},
	}
	for _, test := range tests {
		sound := &torn{logStore: memory.NewLog[string, int, string, string]()}
		k := ForLogStore(func(*testing.T) *torn { return sound })
		assert.Must(t, k.prepare())
		env := k.Open(t)
		_, err := k.subject.Fold.Provide(env).Call(t.Context(), "k", []string{"a", "b"})
		assert.Must(t, err)
		log, err := env.Read(t.Context(), "k")
		assert.Must(t, err)
		mark, _ := log.Mark("kit")
		_, err = env.Move(t.Context(), "k", mark, backends.Move{Shown: 2, Left: []backends.Left{{Pos: 0, Refusal: backends.Refusal{Tries: 1}}}})
		assert.Must(t, err)
		env.fails = test.fails
		record, err := k.subject.Fold.Read(env, t.Context(), "k")
		gotRecord := fmt.Sprint(record.all, " ", err)
		shown, err := k.View(env, t.Context(), "k")
		if got := fmt.Sprint(shown, " ", err); gotRecord != test.record || got != test.view {
			t.Errorf("%s: got %q and %q, want %q and %q", test.fails, gotRecord, got, test.record, test.view)
		}
	}
}

// moving is a store of logs that notes the moves of marks. The n-th fails.
type moving struct {
	logStore
	moves *[]string
	fails int
}

func (s *moving) Move(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	var left []int64
	for _, l := range move.Left {
		left = append(left, l.Pos)
	}
	*s.moves = append(*s.moves, fmt.Sprintf("shows %d without %v and with %v", move.Shown, left, move.Done))
	if len(*s.moves) == s.fails {
		return backends.Mark{}, errTorn
	}
	return s.logStore.Move(ctx, key, read, move)
}

// The kit projects a log in two moves, so that a store must keep what the first has left out.
func TestLogsAreProjectedInTwoMoves(t *testing.T) {
	t.Parallel()
	first, second := "shows 3 without [0 2] and with []", "shows 3 without [] and with [0 2]"
	for fails, want := range map[int][]string{0: {first, second, "<nil>"}, 1: {first, "torn"}, 2: {first, second, "torn"}} {
		var moves []string
		k := ForLogStore(func(*testing.T) *moving { return &moving{memory.NewLog[string, int, string, string](), &moves, fails} })
		assert.Must(t, k.prepare())
		env := k.Open(t)
		_, err := k.subject.Fold.Provide(env).Call(t.Context(), "k", []string{"a", "b", "c"})
		assert.Must(t, err)
		record, err := k.subject.Fold.Read(env, t.Context(), "k")
		assert.Must(t, err)
		_, err = k.subject.Project(env, t.Context(), "k", record)
		if got := append(moves, fmt.Sprint(err)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A history that breaks a law begins with the law.
func TestPlayNamesTheLaw(t *testing.T) {
	t.Parallel()
	rows := memory.NewRows[string](EachName, func(name string) string { return name })
	k := ForRowStore(func(*testing.T) rowStore { return rows }, func(rowStore, context.Context, string) ([]string, error) { return nil, nil })
	h := k.Play(rows, Scenario{Writers: []string{"a"}}, Script())
	if h.Err == nil || !strings.HasPrefix(h.String(), "sim: "+h.Err.Error()+"\n#  who") {
		t.Errorf("got %v and\n%v\nwant the law and then the history", h.Err, h)
	}
}

// noting is a store that notes how it is used, and in which part of the test.
type noting struct {
	rowStore
	part string
	seen *sync.Map
}

func (s *noting) Put(ctx context.Context, key string, rows []string) []error {
	s.seen.Store(s.part+": put", true)
	return s.rowStore.Put(ctx, key, rows)
}

func (s *noting) ProjectRows(ctx context.Context, key string, read backends.Record[[]string]) (projected.Projection[string], error) {
	s.seen.Store(s.part+": project rows", true)
	return s.rowStore.ProjectRows(ctx, key, read)
}

// Both ways to project are tested, each alone, and with the functions that open a store again.
func TestEachWayIsTested(t *testing.T) {
	t.Parallel()
	var seen sync.Map
	part := func(t *testing.T) string { return strings.Split(t.Name(), "/")[2] }
	t.Run("kit", func(t *testing.T) {
		k := ForRowStore(func(t *testing.T) *noting {
			return &noting{memory.NewRows[string](EachName, func(name string) string { return name }), part(t), &seen}
		}, func(s *noting, ctx context.Context, key string) ([]string, error) { return s.Rows(ctx, key) })
		k.Reopen = func(t *testing.T, s *noting) *noting { seen.Store(part(t)+": reopen", true); return s }
		k.SecondHandle = func(t *testing.T, s *noting) *noting { seen.Store(part(t)+": second handle", true); return s }
		k.VirtualTime, k.Histories = true, 2
		k.Test(t)
	})
	all := map[string]bool{}
	for name := range seen.Range {
		all[name.(string)] = true
	}
	want := []string{
		"row_by_row: put", "row_by_row: reopen", "row_by_row: second handle",
		"rows_at_once: project rows", "rows_at_once: reopen", "rows_at_once: second handle",
	}
	if got := slices.Sorted(maps.Keys(all)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// results returns the places of the names of a call, and whether these are in the view.
func results[E error](outcomes []projected.Outcome[E, int]) (all []string) {
	for _, o := range outcomes {
		all = append(all, fmt.Sprint(o.Result, " ", o.Status))
	}
	return all
}

// The process of Child projects rows in both ways, and its calls get the places of their names.
func TestCallsOfAChild(t *testing.T) {
	t.Parallel()
	var seen sync.Map
	rows := &noting{memory.NewRows[string](EachName, func(name string) string { return name }), "child", &seen}
	logs := memory.NewLog[string, int, string, string]()
	assert.Must(t, logs.Register(t.Context(), "kit"))
	toRows := ForRowStore(func(*testing.T) *noting { return rows }, nil).write.Provide(rows)
	toLogs := ForLogStore(func(*testing.T) logStore { return logs }).write.Provide(logs)
	for _, call := range []struct {
		names, want []string
		by          string
	}{
		{[]string{"a", "b"}, []string{"0 projected", "1 projected"}, "child: put"},
		{[]string{"c", "d", "b"}, []string{"2 projected", "3 projected", "1 projected"}, "child: project rows"},
	} {
		got, err := toRows.Call(t.Context(), "k", call.names)
		if _, ok := seen.LoadAndDelete(call.by); !ok || err != nil || !slices.Equal(results(got), call.want) {
			t.Errorf("rows: %s: got %v, %v, want %s, with a %s", call.names, results(got), err, call.want, call.by)
		}
		got, err = toLogs.Call(t.Context(), "k", call.names)
		if err != nil || !slices.Equal(results(got), call.want) {
			t.Errorf("log: %s: got %v, %v, want %s", call.names, results(got), err, call.want)
		}
	}
	if log, err := logs.Read(t.Context(), "k"); err != nil || log.State != 4 || log.Len != 4 {
		t.Errorf("got %+v, %v, want the number of its entries as the state of the log", log, err)
	}
}

// Each subtest runs, and in a bubble if that was asked for, except that of listings.
func TestSubtestsInBubbles(t *testing.T) {
	t.Parallel()
	for _, virtual := range []bool{false, true} {
		parent := &tester{T: t, virtual: virtual, open: func(*testing.T) *kit.Store { return &kit.Store{} }}
		for _, name := range []string{"any", kit.Cursor.Name} {
			ran, inBubble := false, false
			parent.Run(name, func(in kit.T, store *kit.Store) {
				ran = store != nil && in.Impatient() != nil
				inBubble = time.Now().Year() == 2000
			})
			if !ran || inBubble != (virtual && name == "any") {
				t.Errorf("%s, virtual time %v: ran %v, in a bubble %v", name, virtual, ran, inBubble)
			}
		}
	}
}

const withoutOpen = "GOFERRY_SIM_WITHOUT_OPEN"

// TestKitWithoutOpen runs itself in another process, where a field is missing.
func TestKitWithoutOpen(t *testing.T) {
	t.Parallel()
	if os.Getenv(withoutOpen) != "" {
		t.Run("kit", func(t *testing.T) { ForLogStore[logStore](nil).Test(t) })
		return
	}
	said, failed := elsewhere(t, withoutOpen, []string{"kit"})
	if !failed["kit"] || !strings.Contains(said["kit"], "sim: Kit.Open is nil") {
		t.Errorf("got %s", said["kit"])
	}
}
