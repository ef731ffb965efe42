package throttle_test

import (
	"context"
	"iter"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/throttle"
)

const latency = 10 * ms

// A request is one of "read", "commit", "view" and "list".
type request struct {
	kind string
	key  int
	age  time.Duration // the time since the server has started
}

// server decides which requests reach a store.
type server struct {
	refusal      error // the error of a request that it refuses
	withoutRetry bool
	started      time.Time

	mu      sync.Mutex
	refuses func(request) bool // called under mu
}

func tooMany(after time.Duration) error {
	return &backends.Error{Class: backends.ErrRefused, Err: throttled{after}}
}

func refusing(refuses func(request) bool) *server {
	return &server{refusal: tooMany(0), started: time.Now(), refuses: refuses}
}

// withQuota returns a server that allows 60 requests a second, and as many in a burst.
func withQuota() *server {
	var paidUntil time.Duration
	return refusing(func(r request) bool {
		if paidUntil-r.age >= time.Second {
			return true
		}
		paidUntil = max(paidUntil, r.age) + time.Second/60
		return false
	})
}

// withQuotaOfCommits returns a server that allows 20 commits a second, as many in a burst, and any other request.
func withQuotaOfCommits() *server {
	var paidUntil time.Duration
	return refusing(func(r request) bool {
		if r.kind != "commit" {
			return false
		}
		if paidUntil-r.age >= time.Second {
			return true
		}
		paidUntil = max(paidUntil, r.age) + time.Second/20
		return false
	})
}

// withFixedWindows returns a server that allows 60 requests in each second of its clock.
func withFixedWindows() *server {
	asked := map[time.Duration]int{}
	return refusing(func(r request) bool {
		second := r.age.Truncate(time.Second)
		asked[second]++
		return asked[second] > 60
	})
}

// ask sends a request through s, and calls serve unless s refuses it.
func ask[T any](ctx context.Context, s *server, kind, key string, serve func() (T, error)) (T, error) {
	number, _ := strconv.Atoi(key)
	attempt := func(context.Context) (none T, err error) {
		time.Sleep(latency)

		s.mu.Lock()
		refused := s.refuses(request{kind, number, time.Since(s.started)})
		s.mu.Unlock()

		if refused {
			return none, s.refusal
		}
		return serve()
	}

	if s.withoutRetry {
		return attempt(ctx)
	}
	return throttle.Retry(ctx, isThrottle, attempt)
}

func (s *server) admit(ctx context.Context, kind, key string) error {
	return assert.Err(ask(ctx, s, kind, key, func() (bool, error) { return true, nil }))
}

// table is a table in memory behind a server.
type table struct {
	*server
	stored outbox.Table[int]
}

func tableBehind(s *server) *table { return &table{s, outbox.InMemory[int]()} }

func (t *table) Get(ctx context.Context, key string) ([]byte, string, error) {
	if err := t.admit(ctx, "read", key); err != nil {
		return nil, "", err
	}
	return t.stored.Get(ctx, key)
}

func (t *table) Find(ctx context.Context, key string, ids []string) (map[string]int, error) {
	return ask(ctx, t.server, "read", key, func() (map[string]int, error) { return t.stored.Find(ctx, key, ids) })
}

func (t *table) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	return ask(ctx, t.server, "commit", key, func() (string, error) { return t.stored.Swap(ctx, key, token, body, pending) })
}

func (t *table) Insert(ctx context.Context, key string, entries []outbox.Entry[int]) []error {
	if err := t.admit(ctx, "view", key); err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	return t.stored.Insert(ctx, key, entries)
}

func (t *table) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	if err := t.admit(ctx, "list", "-1"); err != nil {
		return func(yield func(string, error) bool) { yield("", err) }
	}
	return t.stored.PendingKeys(ctx)
}

type input struct{ key, id int }

func (in input) Key() string { return strconv.Itoa(in.key) }
func (in input) ID() string  { return strconv.Itoa(in.id) }

func count(n int, _ input) (next, row int, rejection error) { return n + 1, n, nil }

var counter = outbox.New(input.ID, count, outbox.Config{})

type submit func(context.Context, input) error

// openOutbox runs an outbox until the test ends.
func openOutbox(t *testing.T, table *table, options outbox.Options) submit {
	opened := assert.Value(outbox.Open(counter, table, input.Key, options))
	t.Cleanup(func() { assert.NoError(t, opened.Close(context.Background())) })

	return func(ctx context.Context, in input) error { return assert.Err(opened.Submit(ctx, in)) }
}

type countLog = backends.Log[int, string, int]

// logs is a store of logs in memory behind a server.
type logs struct {
	*server
	backends.LogStore[string, int, string, int]
	rows sync.Map // the view, by ID
}

func logsBehind(s *server) *logs {
	return &logs{server: s, LogStore: memory.NewLog[string, int, string, int]()}
}

func (l *logs) ReadFor(ctx context.Context, key string, ids []string) (countLog, error) {
	return ask(ctx, l.server, "read", key, func() (countLog, error) { return l.LogStore.ReadFor(ctx, key, ids) })
}

func (l *logs) Commit(ctx context.Context, key string, read, next countLog) (countLog, error) {
	return ask(ctx, l.server, "commit", key, func() (countLog, error) { return l.LogStore.Commit(ctx, key, read, next) })
}

func (l *logs) Move(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	return ask(ctx, l.server, "commit", key, func() (backends.Mark, error) { return l.LogStore.Move(ctx, key, read, move) })
}

func (l *logs) put(ctx context.Context, key string, rows []backends.At[string, int]) []error {
	err := l.admit(ctx, "view", key)
	if err == nil {
		for _, row := range rows {
			l.rows.Store(row.ID, true)
		}
	}
	return slices.Repeat([]error{err}, len(rows))
}

// openLogs runs a pipeline on logs with its sweeper until the test ends.
func openLogs(t *testing.T, store *logs, config ferry.Config) submit {
	view := projected.Tail("rows", (*logs).put)
	assert.Must(t, view.Register(store, t.Context()))

	step := func(n int, _ input, _ int64) (next, entry, output int, accepted bool) { return n + 1, n, n, true }
	replay := func(at backends.At[string, int]) int { return at.Entry }
	write := projected.OnLogs(input.ID, step, replay, schedule.Spaced(10*ms).And(schedule.Recurs(3)), view)

	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), input.Key, write.Provide(store).Call)
	var sweeper sync.WaitGroup
	sweeper.Go(func() { projected.NewSweeper(write, store, view.PendingKeys).Run(t.Context()) })
	t.Cleanup(func() {
		assert.NoError(t, lanes.Close(context.Background()))
		sweeper.Wait()
	})

	return func(ctx context.Context, in input) error { return assert.Err(lanes.Submit(ctx, in)) }
}
