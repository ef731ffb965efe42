package sheets_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

var sheetRows = flag.Int("rows", 0, "the number of rows for the tests of large sheets, instead of their small defaults")

var maxInstances = flag.Int("instances", 2, "up to how many instances of the guide's program are measured")

// network is a transport on which a call takes 0.5 s plus 0.75 s per MB, as reported for the live service.
type network struct {
	next      http.RoundTripper
	throttled atomic.Int32
	// pageScale, if it is set, makes each byte of a response over 100 kB count so many times.
	pageScale int64
	// refusal, if it returns a text, is the message of a 400 with which a write is answered.
	refusal func(body []byte) string
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	const perByte = 750 * time.Millisecond / 1e6
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	if err := schedule.Sleep(r.Context(), 500*time.Millisecond+time.Duration(len(body))*perByte); err != nil {
		return nil, err
	}
	if n.refusal != nil && bytes.Contains(body, []byte(`"requests"`)) && n.refusal(body) != "" {
		text := fmt.Sprintf(`{"error":{"code":400,"message":%q}}`, n.refusal(body))
		return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(bytes.NewBufferString(text))}, nil
	}

	response, err := n.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusTooManyRequests {
		n.throttled.Add(1)
	}
	size := response.ContentLength
	if size > 100_000 {
		size *= max(1, n.pageScale)
	}
	return response, schedule.Sleep(r.Context(), time.Duration(size)*perByte)
}

// live is a world with a quota, whose processes use a network.
type live struct {
	world
	*network
	service *sheetsv4.Service
	log     func(format string, args ...any)
}

func inLive(t *testing.T, test func(l live)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, sheetstest.Options{TB: t, Quota: true})
		defer w.close()
		n := &network{next: w.server.Client().Transport}
		service, err := sheetsv4.NewService(t.Context(), option.WithHTTPClient(&http.Client{Transport: n}))
		assert.Must(w, err)
		test(live{w, n, service, t.Logf})
	})
}

func (l live) open(id string, config sheets.Config) *sheets.Queue {
	q := sheets.Open(l.service, id, config)
	*l.opened = append(*l.opened, q)
	return q
}

// guide runs the guide's program, and calls handle once the quota that its start has used is back.
func (l live) guide(handle func(users tables.Table[User])) error {
	return serve(l.Context(), l.service, l.id, func(users tables.Table[User]) error {
		time.Sleep(time.Minute)
		handle(users)
		return nil
	})
}

// steadily calls timeCalls and logs the times. It also fails the test if a request has exceeded the quota.
func (l live) steadily(n int, every time.Duration, call func(i int) error) []time.Duration {
	l.Helper()
	took := l.timeCalls(n, every, call)
	l.log("median %.1f s, longest %.1f s", took[n/2].Seconds(), took[n-1].Seconds())
	if throttled := l.throttled.Load(); throttled > 0 {
		l.Errorf("%d requests exceeded the quota", throttled)
	}
	return took
}

// timeCalls starts n calls at intervals. It fails the test if one fails, and returns their durations in
// ascending order.
func (l live) timeCalls(n int, every time.Duration, call func(i int) error) []time.Duration {
	l.Helper()
	took := make([]time.Duration, n)
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() {
			start := time.Now()
			if err := call(i); err != nil {
				l.Errorf("call %d: %v", i, err)
			}
			took[i] = time.Since(start)
		})
		time.Sleep(every)
	}
	callers.Wait()

	slices.Sort(took)
	return took
}

func (l live) within(limit time.Duration, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(l.Context(), limit)
	defer cancel()
	return call(ctx)
}

func address(i int) string { return fmt.Sprintf("user%d@example.com", i) }

// fillUsers makes the sheet of the guide's table, as people would have.
func (w world) fillUsers(rows int) {
	w.edit(func(e *sheetstest.Editor) {
		tab := e.AddTab("Users")
		tab.SetRow(0, 0, "email", "name")
		for i := range rows {
			tab.SetRow(1+i, 0, address(i), "Ann")
		}
	})
}

// adoptUsers is fillUsers for the guide's program, which names no policy and so adopts no rows itself.
func (w world) adoptUsers(rows int) {
	w.fillUsers(rows)
	q := w.process(func(c *sheets.Config) { *c = adoptingUsers() })
	assert.Must(w, q.Initialize(w.Context()))
	quiet()
}

func adoptingUsers() sheets.Config {
	config := sheets.Config{Tables: []sheets.Table{tables.Schema[User]()}}
	overwriting(&config)
	return config
}

func rename(ctx context.Context, users tables.Table[User], i int) error {
	user, err := users.Find(ctx, address(i))
	if err != nil {
		return err
	}
	user.Name = "Bob"
	return users.Update(ctx, user)
}

// The guide's program takes one sign-up a second, each within its five seconds, and the visible
// sheet keeps up.
func TestCallersComeFirst_TheGuideStaysWithinTheQuota(t *testing.T) {
	t.Parallel()
	tests := []struct {
		rows  int
		every time.Duration
	}{
		{0, time.Second},
		{600, time.Second},           // The table is synced incrementally.
		{0, 2700 * time.Millisecond}, // The quota does not slow the process, so it leaves room for others.
	}
	if testing.Short() {
		tests = tests[:1]
	}
	for _, tt := range tests {
		t.Run(fmt.Sprint(tt.rows, " rows every ", tt.every), func(t *testing.T) {
			t.Parallel()
			inLive(t, func(l live) {
				rows, n := tt.rows, int(3*time.Minute/tt.every)
				l.adoptUsers(rows)
				assert.Must(l, l.guide(func(users tables.Table[User]) {
					l.steadily(n, tt.every, func(i int) error { return signUp(l.Context(), users, address(rows+i), "Ann") })
					if shown := len(l.server.Rows(l.id, "Users")) - 1 - rows; shown < n*3/4 {
						l.Errorf("the visible sheet shows %d sign-ups, want all but those of the last 45 seconds", shown)
					}
				}))
			})
		})
	}
}

// Instances of the guide's program take turns and share the quota, so each further one needs a longer deadline. Their
// backoff is random, so this only reports the times for the guide. No sign-up may fail.
func TestTheGuideInSeveralInstances(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for n := 2; n <= *maxInstances; n++ {
		for _, every := range []time.Duration{time.Second, 5 * time.Second} {
			inLive(t, func(l live) {
				l.guides(n, func(instances []tables.Table[User]) {
					took := l.timeCalls(120, every, func(i int) error {
						return instances[rand.N(n)].Insert(l.Context(), &User{Email: address(i)})
					})
					t.Logf("%d instances, every %v: median %.1f s, longest %.1f s", n, every, took[len(took)/2].Seconds(), slices.Max(took).Seconds())
				})
			})
		}
	}
}

// guides runs n instances of the guide's program while handle uses their tables.
func (l live) guides(n int, handle func(instances []tables.Table[User])) {
	if n == 0 {
		handle(nil)
		return
	}

	assert.Must(l, l.guide(func(users tables.Table[User]) {
		l.guides(n-1, func(others []tables.Table[User]) { handle(append(others, users)) })
	}))
}

// A Find and an Update take up to two reads, of which the quota allows fewer than one a second.
func TestTheGuideFindsAndUpdatesWithinTheQuota(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for _, tt := range []struct{ every, limit time.Duration }{{time.Second, 10 * time.Second}, {3 * time.Second, 5 * time.Second}} {
		t.Run(tt.every.String(), func(t *testing.T) {
			t.Parallel()
			inLive(t, func(l live) {
				n := int(3 * time.Minute / tt.every)
				l.adoptUsers(n)
				assert.Must(l, l.guide(func(users tables.Table[User]) {
					l.steadily(n, tt.every, func(i int) error {
						return l.within(tt.limit, func(ctx context.Context) error { return rename(ctx, users, i) })
					})
				}))
			})
		})
	}
}

// Two spreadsheets of one account get half of its quota each.
//
// Callers have 48 writes a minute and a batch takes two, so a round of one batch for each queue lasts 5 s. A call
// usually waits for one round, because its queue forms the next batch only when the quota is back. But a queue does
// that only if its last append has found the quota used up. When the load begins, a batch may therefore form early and
// wait for a round, and a call that just misses it waits for another. How the queues meet depends on the jitter of Run.
func TestCallersComeFirst_QueuesShareAPacer(t *testing.T) {
	t.Parallel()
	const (
		round    = 5 * time.Second
		requests = 4 * time.Second // Those of the call's batch, and of a sync that has the turn before it.
		every    = time.Second / 2
	)

	inLive(t, func(l live) {
		config := sheets.Config{Tables: []sheets.Table{tables.Schema[User]()}, Sync: sheets.SyncSweeper, Pacer: sheets.NewPacer(60)}
		var both []tables.Table[User]
		for _, id := range []string{l.id, l.server.Create("other")} {
			q := l.open(id, config)
			assert.Must(l, q.Initialize(l.Context()))
			defer l.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })()
			both = append(both, tables.Of[User](tables.NewDB(q)))
		}
		time.Sleep(time.Minute)

		l.steadily(240, every, func(i int) error {
			limit := round + requests
			if time.Duration(i)*every < 2*round {
				limit += round
			}

			return l.within(limit, func(ctx context.Context) error { return both[i%2].Insert(ctx, &User{Email: address(i)}) })
		})
	})
}

// deletesRowsOf reports whether a call deletes rows of a sheet.
func (w world) deletesRowsOf(title string) func(sheetstest.Call) bool {
	for _, tab := range w.server.Tabs(w.id) {
		if tab.Title == title {
			deletion := fmt.Appendf(nil, `"sheetId":%d,"startIndex"`, tab.SheetId)
			return func(c sheetstest.Call) bool {
				return slices.ContainsFunc(bytes.Split(c.Body, []byte(`"deleteDimension"`))[1:], func(rest []byte) bool {
					request, _, _ := bytes.Cut(rest, []byte("}"))
					return bytes.Contains(request, deletion)
				})
			}
		}
	}
	w.Fatalf("there is no sheet %s", title)
	return nil
}

// A sync that the service fails every time costs no caller its deadline, and catches up under
// load once the cause is gone.
func TestCallersComeFirst_AFailingSyncStopsNoWriter(t *testing.T) {
	t.Parallel()
	testFailingSync(t, sheetstest.Internal, "HTTP status 500")
	if !testing.Short() {
		testFailingSync(t, sheetstest.Unavailable, "HTTP status 503")
	}
}

func testFailingSync(t *testing.T, kind sheetstest.Kind, reason string) {
	inLive(t, func(l live) {
		l.adoptUsers(2)
		assert.Must(l, l.guide(func(users tables.Table[User]) {
			l.failIf(kind, l.deletesRowsOf("Users"))
			user, err := users.Find(l.Context(), address(0))
			assert.Must(l, err)
			assert.Must(l, users.Delete(l.Context(), user))

			l.steadily(120, time.Second, func(i int) error { return signUp(l.Context(), users, address(2+i), "Ann") })
			l.wantFinding("Users: syncs have failed since", reason)

			l.server.SetFaults(nil)
			time.Sleep(time.Minute) // The reads of the examination were not paced with the others.
			l.steadily(90, time.Second, func(i int) error { return signUp(l.Context(), users, address(200+i), "Ann") })
			if shown := len(l.server.Rows(l.id, "Users")); shown < 180 {
				l.Errorf("the visible sheet has %d rows, want it to have caught up", shown)
			}
		}))
		l.wantFindings(l.process())
	})
}

// The same holds for a cleanup.
func TestAFailingCleanupStopsNoWriter(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	inLive(t, func(l live) {
		assert.Must(l, l.guide(func(users tables.Table[User]) { assert.Must(l, signUp(l.Context(), users, "old@example.com", "Ann")) }))
		time.Sleep(8 * 24 * time.Hour)

		var failed atomic.Int32
		deletes := l.deletesRowsOf(queueTitle)
		l.failIf(sheetstest.Internal, func(c sheetstest.Call) bool { return deletes(c) && failed.Add(1) > 0 })
		assert.Must(l, serve(l.Context(), l.service, l.id, func(users tables.Table[User]) error {
			time.Sleep(20 * time.Second)
			l.steadily(120, time.Second, func(i int) error { return signUp(l.Context(), users, address(i), "Ann") })
			return nil
		}))
		if failed.Load() < 2 {
			l.Errorf("the cleanup was tried %d times, want several", failed.Load())
		}
	})
}

// When everything is slow, callers and syncs both still get their turns.
func TestASlowServiceStarvesNeitherCallersNorSyncs(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	inLive(t, func(l live) {
		assert.Must(l, l.guide(func(users tables.Table[User]) {
			l.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 4 * time.Second} })
			l.steadily(100, 3*time.Second, func(i int) error {
				return l.within(2*time.Minute, func(ctx context.Context) error { return users.Insert(ctx, &User{Email: address(i)}) })
			})
			if shown := len(l.server.Rows(l.id, "Users")); shown < 60 {
				l.Errorf("the visible sheet has %d rows, want all but those of the last two minutes", shown)
			}
		}))
	})
}

// A sync that imports edits holds the turn for as long as it takes to read both sheets. It then rests,
// so that most callers never meet it. With -rows this measures the figures in the guide.
func TestImportingEditsLeavesMostTurnsToCallers(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	inLive(t, func(l live) {
		rows := max(*sheetRows, 60)
		l.fillUsers(rows)
		table := tables.Schema[User]()
		table.Edits = sheets.ImportEdits
		q := l.open(l.id, sheets.Config{Tables: []sheets.Table{table}, Sync: sheets.SyncSweeper})
		assert.Must(l, q.Initialize(l.Context()))
		if *sheetRows == 0 { // As long as the reads of a large table would take.
			l.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				if c.Write && bytes.Contains(c.Body, []byte("syncLog:")) {
					return sheetstest.Fault{Delay: 6 * time.Second}
				}
				return sheetstest.Fault{}
			})
		}
		defer l.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })()

		users := tables.Of[User](tables.NewDB(q))
		took := l.steadily(60, 3*time.Second, func(i int) error { return rename(l.Context(), users, i) })
		if median := took[len(took)/2]; median > 3*time.Second {
			l.Errorf("the median update took %v, want at most 3 s", median)
		}
	})
}

// Enqueueing and processing each take one write for as many transactions as fit a request. This measures
// the figures in the guide.
func TestEnqueueOnlyAndProcessOnly(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, max(*sheetRows, 100)} {
		inLive(t, func(l live) {
			measure := func(phase string, reads int, run func()) {
				time.Sleep(time.Minute)
				l.server.ResetStats()
				start := time.Now()
				run()

				gets, writes := l.server.Stats()[sheetstest.OpGet], l.server.Stats()[sheetstest.OpBatchUpdate]
				t.Logf("%s, %d transactions: %d reads, %d writes, %.1f s", phase, n, gets.Calls, writes.Calls, time.Since(start).Seconds())
				if gets.Calls > reads || writes.Calls != 1 {
					t.Errorf("%s: want at most %d reads and one write", phase, reads)
				}
			}

			q := l.open(l.id, sheets.Config{Tables: []sheets.Table{users}})
			assert.Must(l, q.Initialize(l.Context()))
			l.shown(q, people("warm")...)
			var txs []sheets.Transaction
			for i := range n {
				txs = append(txs, people(fmt.Sprint(i))...)
			}
			measure("enqueue only", 1, func() { l.enqueue(q, txs...) })
			measure("process only", 2, func() { l.processAll(q) })
		})
	}
}
