package apitest_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// The stores in this file have the habits of real clients: they lose their connection, lend their memory, or abort transactions.

var errClosed = errors.New("the client is closed")

// fragileLine is a connection that the server closes for some requests.
type fragileLine struct {
	downFor time.Duration

	mu      sync.Mutex
	upAgain time.Time
}

const forEver = 1000 * time.Hour

func (l *fragileLine) send(isFatal bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if isFatal {
		l.upAgain = time.Now().Add(l.downFor)
	}
	if time.Now().Before(l.upAgain) {
		return errClosed
	}
	return nil
}

// sent is what a request of a table contains.
type sent struct {
	method, key string
	longestID   int
	body        []byte
	ended       bool
}

// fragileTable has a connection for its reads, one for its writes, and one for its sixth request.
type fragileTable struct {
	*sixRequests
	isFatal                func(sent) bool
	reads, writes, commits fragileLine
}

func longestOf(entries []outbox.Entry[payment]) (size int) {
	for _, entry := range entries {
		size = max(size, len(entry.ID))
	}
	return size
}

func (f *fragileTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	if err := f.reads.send(f.isFatal(sent{method: "Get", key: key})); err != nil {
		return nil, "", err
	}
	return f.sixRequests.Get(ctx, key)
}

func (f *fragileTable) Find(ctx context.Context, key string, ids []string) (map[string]payment, error) {
	if err := f.reads.send(f.isFatal(sent{method: "Find", key: key, longestID: len(ids[0])})); err != nil {
		return nil, err
	}
	return f.sixRequests.Find(ctx, key, ids)
}

func (f *fragileTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if err := f.writes.send(f.isFatal(sent{method: "Swap", key: key, body: body})); err != nil {
		return "", err
	}
	return f.sixRequests.Swap(ctx, key, token, body, pending)
}

func (f *fragileTable) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	if err := f.writes.send(f.isFatal(sent{method: "Insert", key: key, ended: ctx.Err() != nil})); err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	return f.sixRequests.Insert(ctx, key, entries)
}

func (f *fragileTable) commit(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
	if err := f.commits.send(f.isFatal(sent{method: "commit", key: key, longestID: longestOf(entries)})); err != nil {
		return "", err
	}
	if longestOf(entries) > longestID {
		return "", backends.ErrTooLarge
	}
	return f.sixRequests.commit(ctx, key, token, body, entries)
}

func fragile(downFor time.Duration, isFatal func(sent) bool) func(*testing.T) {
	return tableTest(func() outbox.Table[payment] {
		f := &fragileTable{sixRequests: newSixRequests(""), isFatal: isFatal}
		f.reads.downFor, f.writes.downFor, f.commits.downFor = downFor, downFor, downFor
		return outbox.Atomic(f, f.commit)
	})
}

func tableTest(open func() outbox.Table[payment]) func(*testing.T) {
	return func(t *testing.T) {
		row := func(id string) payment { return payment{Note: id, Cents: 1} }
		kit := sim.ForOutbox(func(*testing.T) outbox.Table[payment] { return open() }, outbox.Config{}, row)
		kit.VirtualTime, kit.Histories = true, 20
		kit.Test(t)
	}
}

// fragileRows returns a pipeline whose client is closed by some puts, and by the commit of some keys.
func fragileRows(downFor time.Duration, mostRows int, fatalInKey string) func(*testing.T) {
	line := &fragileLine{downFor: downFor}
	return variant{
		write: func(b *bucket, ctx context.Context, key string, read, next roster) (roster, error) {
			if err := line.send(strings.Contains(key, fatalInKey)); err != nil {
				return roster{}, &backends.Error{Class: backends.ErrRefused, Err: err}
			}
			return writeRoster(b, ctx, key, read, next)
		},
		put: func(b *bucket, ctx context.Context, key string, names []string) []error {
			if err := line.send(len(names) > mostRows); err != nil {
				return slices.Repeat([]error{&backends.Error{Class: backends.ErrRefused, Err: err}}, len(names))
			}
			return putRows(b, ctx, key, names)
		},
	}.test
}

// lendingTable uses the memory of one kind of result again.
type lendingTable struct {
	*sixRequests
	lends string

	body [1 << 10]byte
	rows map[string]payment
	errs [1]error
}

func lending(what string) func(*testing.T) {
	return tableTest(func() outbox.Table[payment] {
		return &lendingTable{sixRequests: newSixRequests(""), lends: what, rows: map[string]payment{}}
	})
}

func (l *lendingTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	body, token, err := l.sixRequests.Get(ctx, key)
	if l.lends == "buffer" {
		body = append(l.body[:0], body...)
	}
	return body, token, err
}

func (l *lendingTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	old, _, _ := l.sixRequests.Get(ctx, key)
	next, err := l.sixRequests.Swap(ctx, key, token, slices.Clone(body), pending)
	if l.lends == "page" && err == nil {
		clear(old)
	}
	return next, err
}

func (l *lendingTable) Find(ctx context.Context, key string, ids []string) (map[string]payment, error) {
	rows, err := l.sixRequests.Find(ctx, key, ids)
	if l.lends != "map" {
		return rows, err
	}

	clear(l.rows)
	maps.Copy(l.rows, rows)
	return l.rows, err
}

func (l *lendingTable) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	errs := l.sixRequests.Insert(ctx, key, entries)
	if l.lends == "errors" {
		return append(l.errs[:0], errs...)
	}
	return errs
}

// readIntoOneSlice returns a Read that decodes all records into the same memory.
func readIntoOneSlice() func(*bucket, context.Context, string) (roster, error) {
	names := make([]string, 0, 100)
	return func(b *bucket, ctx context.Context, key string) (roster, error) {
		r, err := readRoster(b, ctx, key)
		r.Names = append(names[:0], r.Names...)
		return r, err
	}
}

func missingIntoOneSlice() func(*bucket, context.Context, string, roster) ([]string, error) {
	names := make([]string, 0, 100)
	return func(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
		absent, err := missingRows(b, ctx, key, r)
		return append(names[:0], absent...), err
	}
}

// optimistic fails every transaction that overlaps another for its key, or only the later one.
type optimistic struct {
	abortsBoth bool

	mu             sync.Mutex
	running, begun map[string]int
}

func newOptimistic(abortsBoth bool) *optimistic {
	return &optimistic{abortsBoth: abortsBoth, running: map[string]int{}, begun: map[string]int{}}
}

func (o *optimistic) write(key string, rows int, apply func() []error) []error {
	o.mu.Lock()
	o.running[key]++
	o.begun[key]++
	isLater, number := o.running[key] > 1, o.begun[key]
	o.mu.Unlock()

	time.Sleep(100 * time.Microsecond)

	o.mu.Lock()
	defer o.mu.Unlock()
	o.running[key]--
	if isLater || o.abortsBoth && o.begun[key] != number {
		return slices.Repeat([]error{&backends.Error{Class: backends.ErrRefused}}, rows)
	}
	return apply()
}

type optimisticTable struct {
	*sixRequests
	transactions *optimistic
}

func (o optimisticTable) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	return o.transactions.write(key, len(entries), func() []error { return o.sixRequests.Insert(ctx, key, entries) })
}

func optimisticInserts(abortsBoth bool) func(*testing.T) {
	return tableTest(func() outbox.Table[payment] { return optimisticTable{newSixRequests(""), newOptimistic(abortsBoth)} })
}

func optimisticPuts(t *testing.T) {
	transactions := newOptimistic(true)
	variant{put: func(b *bucket, ctx context.Context, key string, names []string) []error {
		return transactions.write(key, len(names), func() []error { return putRows(b, ctx, key, names) })
	}}.test(t)
}

func TestHarmfulHabitsOfClientsAreNamed(t *testing.T) {
	t.Parallel()
	const fatal, lent = "a request for which the server closes the connection", "has changed afterwards"
	const stays = "a_result_stays_as_it_was_returned"

	tests := []struct {
		name, part string
		test       func(*testing.T)
		want, hint string
	}{
		{"a long key", "requests", fragile(forEver, func(s sent) bool { return len(s.key) > 4096 }), "[5000 bytes], \"a\") failed", fatal},
		{"a long key in Swap", "requests", fragile(forEver, func(s sent) bool { return s.method == "Swap" && len(s.key) > 1000 }), "[1500 bytes]", fatal},
		{"a long ID in Find", "requests", fragile(forEver, func(s sent) bool { return s.method == "Find" && s.longestID > 500 }), "[600 bytes]) failed", fatal},
		{"a long ID in commit", "requests", fragile(forEver, func(s sent) bool { return s.method == "commit" && s.longestID > 4096 }), "outbox.Atomic failed for 1 rows", fatal},
		{"a key that is no text", "requests", fragile(forEver, func(s sent) bool { return strings.HasSuffix(s.key, "\xff") }), "not UTF-8", fatal},
		{"a large body", "requests", fragile(forEver, func(s sent) bool { return len(s.body) > 1<<16 }), "Table.Swap rejected a state with 70,000 bytes", fatal},
		{"an ended context", "requests", fragile(forEver, func(s sent) bool { return s.ended }), "Table.Insert has failed ever since", "when a context ends"},
		{"a key of a pipeline", "similar_keys", fragileRows(forEver, 1000, "😁"), "the store rejected the key", fatal},
		{"a large put", "a_backlog_of_rows", fragileRows(forEver, 100, "none"), "ever since a backlog of rows", fatal},

		{"a page", "requests", lending("page"), "a body that Table.Get had returned", lent},
		{"a buffer", "requests", lending("buffer"), "a body that Table.Get had returned", lent},
		{"a map", "requests", lending("map"), "the map or a row that Table.Find had returned", lent},
		{"a slice of errors", "requests", lending("errors"), "errors that Table.Insert had returned", lent},
		{"a record", stays, variant{read: readIntoOneSlice()}.test, "had returned was changed later by a read", "share no memory"},
		{"the missing rows", stays, variant{missing: missingIntoOneSlice()}.test, "the slice that missing had returned was changed", "share no memory"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			t.Parallel()
			mustGoRedSaying(t, test.part, test.want, test.hint)
		})
	}
}

func TestHarmlessHabitsOfClientsPass(t *testing.T) {
	t.Parallel()
	const projections = "at_once:_one_of_many_projections_lands"
	isUnusual := func(s sent) bool {
		return len(s.key) > 1000 || s.longestID > 500 || s.ended || strings.HasSuffix(s.key, "\xff")
	}

	tests := []struct {
		name, part string
		test       func(*testing.T)
	}{
		{"a table that reconnects", "requests", fragile(100*time.Millisecond, isUnusual)},
		{"a pipeline that reconnects", "similar_keys", fragileRows(100*time.Millisecond, 1000, "😁")},
		{"inserts that conflict", projections, optimisticInserts(false)},
		{"inserts that abort each other", projections, optimisticInserts(true)},
		{"puts that abort each other", projections, optimisticPuts},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			t.Parallel()
			if said, err := runPart(t, test.part); err != nil || !strings.Contains(said, "--- PASS: "+t.Name()+"/"+test.part) {
				t.Errorf("got %v, want %s to pass:\n%s", err, test.part, said)
			}
		})
	}
}
