package postgres_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// doorFunc submits a batch to a door, which is open at first. An input is its own ID, and begins with "lock" or "open".
// Each gets its number among the accepted inputs, or 0 if it would change nothing.
type doorFunc func(inputs ...string) ([]int, error)

// doorDesign starts one process. If firstCommit is not nil, it replaces the first commit, whose outcome is then unknown.
type doorDesign func(t *testing.T, db *postgres.DB, kind string, firstCommit func(commit func())) doorFunc

var doorDesigns = map[string]doorDesign{
	"fold":   doorByFold,
	"logs":   doorByLog,
	"outbox": doorByOutbox(outbox.Config{}, func(db *postgres.DB, kind string) durable.Engine { return db.Kind(kind) }),
	"table":  doorByOutbox(outbox.Config{CacheBytes: 1 << 20}, tableOfNumbers),
}

var throughAFailover = schedule.Spaced(20 * time.Millisecond).And(schedule.Recurs(100))

func movesDoor(moves int, input string) bool {
	isOpen := moves%2 == 0
	return isOpen == strings.HasPrefix(input, "lock")
}

// replaceFirstCommit implements the parameter of a [doorDesign].
func replaceFirstCommit[R any, E error, S, O any](f *fold.FoldWrite[R, E, string, string, string, S, O], firstCommit func(commit func())) {
	write := f.Write
	f.Write = func(env R, ctx context.Context, key string, read, next S) (stored S, err error) {
		if firstCommit == nil {
			return write(env, ctx, key, read, next)
		}

		firstCommit(func() { assert.Value(write(env, ctx, key, read, next)) })
		firstCommit = nil
		return stored, &backends.Error{Op: "commit", Class: backends.ErrUnknown}
	}
}

func doorOf[O any](t *testing.T, call func(context.Context, string, []string) ([]O, error), number func(O) int) doorFunc {
	return func(inputs ...string) (numbers []int, err error) {
		outs, err := call(t.Context(), "k", inputs)
		for _, out := range outs {
			numbers = append(numbers, number(out))
		}
		return numbers, err
	}
}

func doorByFold(t *testing.T, db *postgres.DB, kind string, firstCommit func(func())) doorFunc {
	step := func(ids []string, input string) ([]string, int, bool) {
		if !slices.Contains(ids, input) && !movesDoor(len(ids), input) {
			return ids, 0, false
		}
		return numberID(ids, input)
	}

	write := fold.New[*backends.Error](identity[string], idStore.Read, backends.Step(step), idStore.Commit, throughAFailover)
	replaceFirstCommit(&write, firstCommit)
	return doorOf(t, write.Provide(newIDStore(db, kind)).Call, identity)
}

func doorByLog(t *testing.T, db *postgres.DB, kind string, firstCommit func(func())) doorFunc {
	step := func(moves int, input string, _ int64) (next, entry, output int, accepted bool) {
		if !movesDoor(moves, input) {
			return moves, 0, 0, false
		}
		return moves + 1, moves + 1, moves + 1, true
	}
	store := durable.NewLog[string, int, string, int](db.Kind(kind))
	assert.Must(t, store.Register(t.Context(), "view"))
	view := projected.StateView("view", func(idLogs, context.Context, string, int, int64) error { return nil })

	write := projected.OnLogs(identity[string], step, func(at idLogRow) int { return at.Entry }, throughAFailover, view)
	replaceFirstCommit(&write.Fold, firstCommit)
	return doorOf(t, write.Provide(store).Call, numberIn)
}

func doorByOutbox(config outbox.Config, engine func(db *postgres.DB, kind string) durable.Engine) doorDesign {
	config.Retry = throughAFailover
	step := func(moves int, input string) (int, numberedRow, error) {
		if !movesDoor(moves, input) {
			return moves, numberedRow{}, errors.New("nothing to do")
		}
		return numberRow(moves, input)
	}

	return func(t *testing.T, db *postgres.DB, kind string, firstCommit func(func())) doorFunc {
		write := outbox.New(identity[string], step, config)
		replaceFirstCommit(&write.Fold, firstCommit)
		return doorOf(t, write.Provide(outbox.OnEngine[numberedRow](engine(db, kind))).Call, numberInRow)
	}
}

// wantDoor checks the answers to a batch, and then that the store has exactly the accepted inputs.
func wantDoor(t *testing.T, name string, door doorFunc, inputs []string, want ...int) {
	t.Helper()

	got, err := door(inputs...)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s: got %v, %v, want %v", name, got, err, want)
	}

	next, err := door("lock next", "open next")
	if err != nil || !slices.Contains(next, slices.Max(want)+1) {
		t.Errorf("%s: the next inputs got %v, %v", name, next, err)
	}
}

func TestOrderAfterALostReply_BesideASynchronousStandby(t *testing.T) {
	t.Parallel()
	c := newSynchronousCluster(t)
	db := open(t, c.pool, postgres.Config{})

	for name, start := range doorDesigns {
		door := start(t, db, name, func(commit func()) { commit() })
		wantDoor(t, name, door, []string{"open", "lock"}, 0, 1)
	}
}

// All calls wait at their first commit while the primary is lost. Their retries reach the promoted standby.
func TestOrderAfterALostReply_AKeptAnswerSurvivesAFailover(t *testing.T) {
	t.Parallel()
	c := newSynchronousCluster(t)

	var calls sync.WaitGroup
	arrived, failedOver := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(failedOver) })
	defer calls.Wait()
	defer release()

	awaitFailover := func(func()) {
		arrived <- struct{}{}
		<-failedOver
	}
	begin := func(name string, door doorFunc, inputs []string, want ...int) {
		calls.Go(func() { wantDoor(t, name, door, inputs, want...) })
		<-arrived
	}

	// The standby has these commits, so the answers stand. A plain fold cannot tell that.
	for _, name := range []string{"logs", "outbox", "table"} {
		door := doorDesigns[name](t, c.process("application_name", name), "landed_"+name, func(commit func()) {
			commit()
			awaitFailover(nil)
		})
		begin("landed, "+name, door, []string{"open", "lock", "lock again", "open again"}, 0, 1, 0, 2)
	}

	// Only the primary has these doors open, so a rejection of "open" must not stand.
	doors, openers := map[string]doorFunc{}, map[string]doorFunc{}
	for name, start := range doorDesigns {
		assert.Value(start(t, c.process("application_name", name), name, nil)("lock first"))
		doors[name] = start(t, c.process("application_name", name), name, awaitFailover)
		openers[name] = start(t, c.interrupted(), name, nil)
	}
	c.standby.Quit()
	for name, door := range doors {
		assert.EqualSlices(t, assert.Value(openers[name]("open on the primary")), []int{2})
		begin("lost, "+name, door, []string{"open", "lock"}, 2, 3)
	}

	c.failOver()
}
