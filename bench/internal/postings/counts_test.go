package postings

import (
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

// The limits are those of "Cost of a request" in bench/README.md. The test is not parallel, because
// it counts the allocations of the process.
func TestCostOfARequest(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server")
	}
	// The warm-up fills the caches and spreads the seeded rows, whose full pages prevent HOT updates. The
	// window is long enough to average out the splits of index pages, which depend on the random IDs.
	const accounts, warmUp, waves = 512, 8, 16
	ctx := t.Context()
	dir, err := suite.Folder("")
	assert.Must(t, err)
	defer os.RemoveAll(dir)
	r := run{accounts: accounts, acked: map[string]*checksum{}}
	r.server, err = startPostgresWith(ctx, dir, accounts, "full_page_writes = off", "autovacuum = off")
	assert.Must(t, err)
	defer r.close()
	assert.Must(t, r.seed(ctx, service, noView, subscribed, withMessages))
	// wave sends one request for each account. The credits of transfers go to the other half.
	wave := func(p process, callers, from, to int, transfer bool) {
		var all errgroup.Group
		all.SetLimit(callers)
		for n := from; n < to; n++ {
			request := posting{ID: newID(), Account: account(n), Amount: -1}
			if transfer {
				request.To = account(n + accounts/2)
			}
			all.Go(func() error { _, err := p.post(ctx, request); return err })
		}
		assert.Must(t, p.after(ctx, all.Wait()))
	}
	rowsOf := func(data string) (rows int64) { // A session reports its counts when it ends, at the latest.
		for others := 1; others > 0; time.Sleep(10 * time.Millisecond) {
			r.admin.Reset()
			assert.Must(t, r.admin.QueryRow(ctx, "SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend'").Scan(&others))
		}
		assert.Must(t, r.admin.QueryRow(ctx, "SELECT sum(n_tup_ins + n_tup_upd + n_tup_del) FROM pg_stat_user_tables WHERE schemaname = $1", data).Scan(&rows))
		return rows
	}
	within := func(name, what string, total, requests, most int64) { // It rounds down, because sweepers poll meanwhile.
		got := float64(total) / float64(requests)
		if t.Logf("%s: %.1f %s", name, got, what); total/requests > most {
			t.Errorf("%s: got %.1f %s per request, want at most %d", name, got, what, most)
		}
	}

	for _, tt := range []struct {
		name                     string
		rows, allocations, bytes int64
	}{{noView, 2, 65, 650}, {service, 4, 105, 1000}, {subscribed, 8, 350, 2600}, {withMessages, 11, 350, 2900}} {
		c, rows := r.named(tt.name), rowsOf(r.named(tt.name).data)
		assert.Must(t, c.with(ctx, uniform, func(_ *client, p []process) error {
			for range warmUp {
				wave(p[0], 256, 0, accounts/2, tt.name == withMessages)
			}
			var before, after runtime.MemStats
			_, from, err := r.written(ctx)
			assert.Must(t, err)
			runtime.ReadMemStats(&before)
			for range waves {
				wave(p[0], 256, 0, accounts/2, tt.name == withMessages)
			}
			runtime.ReadMemStats(&after)
			_, to, err := r.written(ctx)
			within(tt.name, "allocations", int64(after.Mallocs-before.Mallocs), waves*accounts/2, tt.allocations)
			within(tt.name, "WAL bytes", to-from, waves*accounts/2, tt.bytes)
			return err
		}))
		within(tt.name, "rows", rowsOf(c.data)-rows, (warmUp+waves)*accounts/2, tt.rows)
	}

	var sent statements
	c := &client{data: "service", conns: 1, tracer: &sent}
	defer c.close()
	p, err := r.named(service).open(ctx, c)
	assert.Must(t, err)
	wave(p, 1, 200, 210, false) // Prepares the statements.
	for _, tt := range []struct {
		name              string
		statements, trips int64
	}{{"one caller", 12, 3}, {"one caller with cached heads", 10, 2}} {
		statements, trips := sent.Load(), c.Trips.Load()
		wave(p, 1, 0, 200, false)
		within(tt.name, "statements", sent.Load()-statements, 200, tt.statements)
		within(tt.name, "round trips", c.Trips.Load()-trips, 200, tt.trips)
	}
}
