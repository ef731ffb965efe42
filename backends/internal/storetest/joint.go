package storetest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Hints checks laws GuessesAreChecked and JointCheckpoints, on an engine that follows the hints of a commit.
func Hints[Tx any](t *testing.T, tables Tables[Tx]) {
	t.Run("unread", func(t *testing.T) {
		unreadCommits(t, &till[Tx]{LogStore: durable.NewLog[string, int, string, Entry](tables.Kind("unread")), tables: tables})
	})
}

// joinedViews has three views in the transactions of commits. The rows of view v for key k are stored under "k/v".
func joinedViews[Tx any](t *testing.T, s *till[Tx], _ provided) {
	var down sync.Map
	named := func(name string) projected.LogView[*till[Tx], string, string, backends.Log[int, string, Entry]] {
		mustRegister(t, s, name)
		return projected.InTx(name, func(s *till[Tx], ctx context.Context, tx Tx, key string, rows []backends.At[string, Entry]) error {
			err := s.show(ctx, tx, key+"/"+name, rows)
			if _, fails := down.Load(key + "/" + name); fails {
				return errors.New("down")
			}
			return err
		})
	}
	write := projected.OnLogs(Entry.Ident,
		func(sum int, e Entry, _ int64) (int, Entry, int, bool) { return sum + e.N, e, sum + e.N, true },
		func(backends.At[string, Entry]) int { return -1 },
		schedule.Recurs(20), projected.Views(named("a"), projected.Views(named("b"), named("c")))).Provide(s)
	wantIn := func(count uint64, key string, shown, n int) {
		t.Helper()
		before := s.tables.Transactions()
		wantProjected(t, write, key, shown, inputs(n)...)
		assert.Equal(t, s.tables.Transactions()-before, count)
	}
	wantIn(1, "joined", 1, 1)
	wantIn(1, "joined", 1, 2)

	// Keys with different sets of healthy views share transactions.
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			key, broken := fmt.Sprint("joined", i), string(rune('a'+i%3))
			wantProjected(t, write, key, 1, inputs(1)...)
			down.Store(key+"/"+broken, true)
			wantProjected(t, write, key, 0, inputs(2)...)
			wantProjected(t, write, key, 0, inputs(3)...)
			for _, view := range []string{"a", "b", "c"} {
				if view == broken {
					s.wantRows(t, key+"/"+view, 1)
				} else {
					s.wantRows(t, key+"/"+view, 1, 2, 3)
				}
			}
			down.Delete(key + "/" + broken)
			wantProjected(t, write, key, 1, inputs(4)...)
			wantProjected(t, write, key, 1, inputs(5)...)
			for _, view := range []string{"a", "b", "c"} {
				s.wantRows(t, key+"/"+view, 1, 2, 3, 4, 5)
			}
		})
	}
	all.Wait()
}

// onlyCurrentViews passes views to a commit that projected.InTx leaves out if it knows better: one has a backlog, and one
// is not registered. Only the others write their rows, in order, and advance. Each row is the name of its view.
func onlyCurrentViews[Tx any](t *testing.T, s *till[Tx], _ provided) {
	const key = "current"
	ctx := t.Context()
	for _, name := range []string{"z", "late", "a"} {
		mustRegister(t, s, name)
	}

	var views []backends.TxView
	for _, name := range []string{"z", "late", "unknown", "a"} {
		write := func(ctx context.Context, args backends.TxArgs) error {
			return s.tables.Insert(args.Tx.(Tx), ctx, key, name)
		}
		views = append(views, backends.TxView{Name: name, TxType: reflect.TypeFor[Tx](), Write: write})
	}

	mustPost(t, s, key, LedgerLog{}, 0)
	for _, name := range []string{"z", "a"} {
		mark, _ := mustRead(t, s, key).Mark(name)
		assert.Must(t, assert.Err(s.Move(ctx, key, mark, backends.Move{Shown: 1})))
	}

	read, err := s.ReadFor(ctx, key, []string{"next"})
	assert.Must(t, err)
	returned, err := s.CommitWith(ctx, key, read, read.Append("next", Entry{ID: "next"}, 0), views)
	assert.Must(t, err)

	if got, want := s.tables.Rows(t, key), []string{"z", "a"}; !slices.Equal(got, want) {
		t.Errorf("CommitLogWith must write the views that are up to date, in order: got the rows of %v, want %v", got, want)
	}
	for name, shown := range map[string]int64{"z": 2, "late": 0, "unknown": 0, "a": 2} {
		got, _ := returned.Mark(name)
		stored, _ := mustRead(t, s, key).Mark(name)
		if got.Shown != shown || stored.Shown != shown {
			t.Errorf("the view %s: CommitLogWith returned the offset %d and stored %d, want %d", name, got.Shown, stored.Shown, shown)
		}
	}
}

// unreadCommits checks that idle views advance only from the end of the log, and that an unread commit of a
// stored ID writes nothing.
func unreadCommits[Tx any](t *testing.T, s *till[Tx]) {
	mustRegister(t, s, "idle")
	mustRegister(t, s, "rows")
	var log backends.Log[int, string, Entry]
	commit := func(id string, hints hint.Commit) error {
		read := backends.NewLog[int, string, Entry](0, log.Len, log.Fence, log.Marks, []string{id}, nil)
		stored, err := s.Commit(hint.With(t.Context(), hints), "unread", read, read.Append(id, Entry{ID: id}, 0))
		if err == nil {
			log = stored
		}
		return err
	}
	idle := hint.Commit{Idle: []string{"idle", "unknown"}, Unread: true}
	for i, step := range []struct {
		hints hint.Commit
		shown int64
	}{{idle, 1}, {idle, 2}, {hint.Commit{}, 2}, {idle, 2}} {
		assert.Equal(t, commit(fmt.Sprint(i), step.hints), nil)
		read, err := s.Read(t.Context(), "unread")
		assert.Equal(t, err, nil)
		for view, shown := range map[string]int64{"idle": step.shown, "rows": 0} {
			returned, _ := log.Mark(view)
			stored, _ := read.Mark(view)
			if returned != stored || stored.Shown != shown || stored.Behind != (shown < log.Len) {
				t.Errorf("commit %d returned %+v and stored %+v, want the offset %d", i, returned, stored, shown)
			}
		}
	}
	want := backends.ErrCommitted
	if bundled.TraitsOf(s.tables.Kind("any")).ChecksUnread {
		want = backends.ErrConflict
		turns, _ := durable.As[durable.TurnEngine](s.tables.Kind("unread"))
		release := turns.TakeTurn(t.Context(), "unread", time.Minute, time.Minute)
		if err := commit("out of turn", idle); !errors.Is(err, want) {
			t.Errorf("an unread commit in another writer's turn: got %v, want a conflict", err)
		}
		release()
	}
	if err := commit("1", idle); !errors.Is(err, want) {
		t.Errorf("an unread commit of a stored ID: got %v, want %v", err, want)
	}
	assert.Equal(t, commit("next", idle), nil)
}
