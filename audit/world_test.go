package audit_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// entry is what clients submit. Its row says what its length is.
type entry struct {
	ID string
	N  int
}

func (e entry) ident() string { return e.ID }

func newEntry(id string) entry { return entry{id, len(id)} }

// retry outlasts any run of conflicts that the random pauses can cause.
var retry = schedule.Spaced(time.Millisecond).And(schedule.Recurs(200))

// world is a store with a view, of one of the kinds that there are.
type world struct {
	// view returns the view as a store shows it that calls op before it writes.
	view   func(op func(name string)) audit.View[string, string]
	keys   func(context.Context) iter.Seq2[string, error]
	submit func(ctx context.Context, key, id string) error
	sweep  func(ctx context.Context) error
	// spoil does to an entry what the verdict says, or to its whole object, and mend takes that away
	// which Rebuild leaves.
	spoil func(key, id string, how audit.Verdict)
	// whole says that the view has an object for each key, and outlast that writers do not mend what was
	// spoiled by the way.
	whole, outlast bool
}

// slow is the time that a call takes, before and after it.
type slow struct{ op func(name string) }

func (s slow) call(write string) (after func()) {
	if write != "" && s.op != nil {
		s.op(write)
	}
	pause()
	return pause
}

func pause() { time.Sleep(time.Duration(rand.IntN(3000)) * time.Microsecond) }

type objects struct {
	*memory.Store[string, account, shown]
	slow
}

// account is a record. Spoiled makes its next view wrong.
type account struct {
	Key     string
	Entries []entry
}

type shown struct {
	Entries int
	Wrong   bool
}

func (s objects) Read(ctx context.Context, key string) (backends.Record[account], error) {
	defer s.call("")()
	return s.Store.Read(ctx, key)
}

func (s objects) Compare(ctx context.Context, key string, record backends.Record[account]) (backends.Comparison[string], error) {
	defer s.call("")()
	return s.Store.Compare(ctx, key, record)
}

func (s objects) Commit(ctx context.Context, key string, read, next backends.Record[account]) (backends.Record[account], error) {
	defer s.call("commit")()
	return s.Store.Commit(ctx, key, read, next)
}

func (s objects) Project(ctx context.Context, key string, record backends.Record[account]) error {
	defer s.call("project")()
	return s.Store.Project(ctx, key, record)
}

func add(a account, e entry) (account, int, bool) {
	if i := slices.Index(a.Entries, e); i >= 0 {
		return a, i, false
	}
	return account{a.Key, append(slices.Clip(a.Entries), e)}, len(a.Entries), true
}

func ofObjects() world {
	var mu sync.Mutex
	wrong := map[string]bool{} // guarded by mu; the keys whose next view is wrong
	held := memory.New[string](func(a account) shown {
		mu.Lock()
		defer mu.Unlock()
		return shown{len(a.Entries), wrong[a.Key]}
	})
	store := objects{Store: held}
	write := projected.WholeRecord(
		fold.New[*backends.Error](entry.ident, objects.Read, backends.Step(add), objects.Commit, retry),
		backends.Record[account].Pending, objects.Project)
	return world{
		view: func(op func(string)) audit.View[string, string] {
			return audit.WholeRecord(objects{held, slow{op}})
		},
		keys: held.Keys,
		submit: func(ctx context.Context, key, id string) error {
			_, err := write.Provide(store).Call(ctx, key, []entry{newEntry(id)})
			return err
		},
		sweep: projected.NewSweeper(write, store, func(s objects, ctx context.Context) iter.Seq2[string, error] { return s.PendingKeys(ctx) }).Run,
		spoil: func(key, _ string, how audit.Verdict) {
			read, _ := held.Read(context.Background(), key)
			if how == audit.Missing { // A new record that no marker is set for.
				assert.PanicOn(held.Delete(context.Background(), key, read))
				_, err := held.Commit(context.Background(), key, backends.Record[account]{}, backends.Record[account]{Body: read.Body})
				assert.PanicOn(err)
				return
			}
			body := read.Body
			body.Key = key
			read, err := held.Commit(context.Background(), key, read, backends.Record[account]{Body: body})
			assert.PanicOn(err)
			mu.Lock()
			wrong[key] = true
			mu.Unlock()
			assert.PanicOn(held.Project(context.Background(), key, read))
			mu.Lock()
			delete(wrong, key)
			mu.Unlock()
		},
		whole: true,
	}
}

type rows struct {
	*memory.RowStore[string, account, string, entry]
	slow
}

func (s rows) Read(ctx context.Context, key string) (backends.Record[account], error) {
	defer s.call("")()
	return s.RowStore.Read(ctx, key)
}

func (s rows) Compare(ctx context.Context, key string, record backends.Record[account]) (backends.Comparison[string], error) {
	defer s.call("")()
	return s.RowStore.Compare(ctx, key, record)
}

func (s rows) Commit(ctx context.Context, key string, read, next backends.Record[account]) (backends.Record[account], error) {
	defer s.call("commit")()
	return s.RowStore.Commit(ctx, key, read, next)
}

func (s rows) ProjectRows(ctx context.Context, key string, record backends.Record[account]) (map[string]error, error) {
	defer s.call("project")()
	return s.RowStore.ProjectRows(ctx, key, record)
}

func (s rows) RemoveRows(ctx context.Context, key string, record backends.Record[account], ids []string) error {
	defer s.call("remove")()
	return s.RowStore.RemoveRows(ctx, key, record, ids)
}

// ofAccount yields the rows of an account.
func ofAccount(a account) iter.Seq2[string, entry] {
	return func(yield func(string, entry) bool) {
		for _, e := range a.Entries {
			if !yield(e.ID, e) {
				return
			}
		}
	}
}

func ofRows() world {
	held := memory.NewRows[string](ofAccount, entry.ident)
	store := rows{RowStore: held}
	write := projected.New(
		fold.New[*backends.Error](entry.ident, rows.Read, backends.Step(add), rows.Commit, retry),
		backends.Record[account].Pending, rows.ProjectRows)
	return world{
		view: func(op func(string)) audit.View[string, string] { return audit.Rows(rows{held, slow{op}}) },
		keys: held.Keys,
		submit: func(ctx context.Context, key, id string) error {
			_, err := write.Provide(store).Call(ctx, key, []entry{newEntry(id)})
			return err
		},
		sweep: projected.NewSweeper(write, store, func(s rows, ctx context.Context) iter.Seq2[string, error] { return s.PendingKeys(ctx) }).Run,
		spoil: func(key, id string, how audit.Verdict) {
			ctx := context.Background()
			read, err := held.Read(ctx, key)
			if assert.PanicOn(err); how != audit.Orphaned {
				assert.PanicOn(held.RemoveRows(ctx, key, read, []string{id}))
			}
			if how != audit.Missing {
				assert.PanicOn(errors.Join(held.Put(ctx, key, []entry{{ID: id}})...))
			}
		},
	}
}

type (
	log    = backends.Log[int, string, entry]
	at     = backends.At[string, entry]
	ledger = backends.LogStore[string, int, string, entry]
)

// logs is a store of logs, with a view in a table elsewhere.
type logs struct {
	ledger
	*table
	slow
}

type table struct {
	mu      sync.Mutex
	rows    map[string]map[string]int // guarded by mu; by key and identity
	objects map[string][2]int64       // guarded by mu; state and version
}

func (s logs) Read(ctx context.Context, key string) (log, error) {
	defer s.call("")()
	return s.ledger.Read(ctx, key)
}

func (s logs) ReadFor(ctx context.Context, key string, ids []string) (log, error) {
	defer s.call("")()
	return s.ledger.ReadFor(ctx, key, ids)
}

func (s logs) Commit(ctx context.Context, key string, read, next log) (log, error) {
	defer s.call("commit")()
	return s.ledger.Commit(ctx, key, read, next)
}

func (s logs) Move(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	defer s.call("move")()
	return s.ledger.Move(ctx, key, read, move)
}

func (s logs) put(_ context.Context, key string, entries []at) []error {
	defer s.call("put")()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows[key] == nil {
		s.rows[key] = map[string]int{}
	}
	for _, e := range entries {
		if _, ok := s.rows[key][e.ID]; !ok {
			s.rows[key][e.ID] = e.Entry.N
		}
	}
	return make([]error, len(entries))
}

func (s logs) find(_ context.Context, key string, entries []at) (map[string]bool, error) {
	defer s.call("")()
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[string]bool{}
	for _, e := range entries {
		if n, ok := s.rows[key][e.ID]; ok {
			found[e.ID] = n == e.Entry.N
		}
	}
	return found, nil
}

func (s logs) list(_ context.Context, key string) iter.Seq2[string, error] {
	defer s.call("")()
	s.mu.Lock()
	defer s.mu.Unlock()
	return audit.Keys(slices.Collect(maps.Keys(s.rows[key]))...)
}

func (s logs) remove(_ context.Context, key string, ids []string) error {
	defer s.call("remove")()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		delete(s.rows[key], id)
	}
	return nil
}

func (s logs) putObject(_ context.Context, key string, state int, version int64) error {
	defer s.call("put")()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects[key][1] <= version {
		s.objects[key] = [2]int64{int64(state), version}
	}
	return nil
}

func (s logs) findObject(_ context.Context, key string, state int) (version int64, same bool, err error) {
	defer s.call("")()
	s.mu.Lock()
	defer s.mu.Unlock()
	object := s.objects[key]
	return object[1], object[0] == int64(state), nil
}

var (
	statement = projected.Tail("statement", logs.put)
	balance   = projected.StateView("balance", logs.putObject)
)

func book(sum int, e entry, _ int64) (int, entry, int, bool) { return sum + e.N, e, 0, true }

func onLogs(view projected.LogView[logs, string, string, log]) (world, logs) {
	held := memory.NewLogOf[ledger]()
	store := logs{ledger: held, table: &table{rows: map[string]map[string]int{}, objects: map[string][2]int64{}}}
	assert.PanicOn(view.Register(store, context.Background()))
	write := projected.OnLogs(entry.ident, book, func(at) int { return 0 }, retry, view)
	return world{
		keys: held.Keys,
		submit: func(ctx context.Context, key, id string) error {
			_, err := write.Provide(store).Call(ctx, key, []entry{newEntry(id)})
			return err
		},
		sweep: projected.NewSweeper(write, store, view.PendingKeys).Run,
	}, store
}

func ofEntries() world {
	w, store := onLogs(statement)
	w.outlast = true
	w.view = func(op func(string)) audit.View[string, string] {
		store := store
		store.op = op
		return audit.Orphans(store, audit.Entries(store, statement, logs.find), logs.list, logs.remove)
	}
	w.spoil = func(key, id string, how audit.Verdict) {
		store.mu.Lock()
		defer store.mu.Unlock()
		if how == audit.Missing {
			delete(store.rows[key], id)
		} else {
			store.rows[key][id] = -1
		}
	}
	return w
}

func ofStates() world {
	w, store := onLogs(balance)
	w.whole = true
	w.view = func(op func(string)) audit.View[string, string] {
		store := store
		store.op = op
		return audit.State(store, balance, logs.findObject)
	}
	w.spoil = func(key, _ string, how audit.Verdict) {
		store.mu.Lock()
		defer store.mu.Unlock()
		if how == audit.Missing {
			delete(store.objects, key)
		} else {
			store.objects[key] = [2]int64{-1, store.objects[key][1]}
		}
	}
	return w
}

var worlds = map[string]func() world{"objects": ofObjects, "rows": ofRows, "entries of logs": ofEntries, "states of logs": ofStates}

// busy runs writers and two sweepers until the test stops them.
func (w world) busy(t *rapid.T, keys []string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for i := range 3 {
		all.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				if err := w.submit(context.Background(), keys[rand.IntN(len(keys))], fmt.Sprintf("new-%d-%d", i, n)); err != nil {
					t.Errorf("submit: %v", err)
					return
				}
				time.Sleep(time.Duration(rand.IntN(20)) * time.Millisecond)
			}
		})
	}
	for range 2 {
		all.Go(func() { _ = w.sweep(ctx) })
	}
	return func() { cancel(); all.Wait() }
}
