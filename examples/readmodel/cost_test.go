package readmodel

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/internal/assert"
)

// plan is a node in the output of EXPLAIN (ANALYZE, BUFFERS).
type plan struct {
	Hit      int     `json:"Shared Hit Blocks"` // Buffers include those of Plans.
	Read     int     `json:"Shared Read Blocks"`
	Rows     float64 `json:"Actual Rows"` // Rows are per loop.
	Filtered float64 `json:"Rows Removed by Filter"`
	Loops    float64 `json:"Actual Loops"`
	Relation string  `json:"Relation Name"`
	Plans    []plan
}

// rowsRead counts the rows that p has fetched from tables.
func (p plan) rowsRead() (n int) {
	if p.Relation != "" {
		n = int((p.Rows + p.Filtered) * p.Loops)
	}
	for _, child := range p.Plans {
		n += child.rowsRead()
	}
	return n
}

type cost struct{ buffers, rows int }

// newMeteredTable returns a table on one connection, whose server explains each statement as it runs it. A separate
// EXPLAIN would not use the plans that the connection has cached.
func newMeteredTable(t *testing.T, planCacheMode string) (table *Table, measure func(func()) cost) {
	var total cost
	config := pool.Config()
	config.MaxConns = 1
	config.ConnConfig.RuntimeParams["plan_cache_mode"] = planCacheMode
	config.ConnConfig.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) {
		var explained struct{ Plan plan }
		_, text, _ := strings.Cut(notice.Message, "\n")
		assert.NoError(t, json.Unmarshal([]byte(text), &explained))

		total.buffers += explained.Plan.Hit + explained.Plan.Read
		total.rows += explained.Plan.rowsRead()
	}

	table = newTableWith(t, config)
	run(t, table, `LOAD 'auto_explain';
		SET auto_explain.log_min_duration = 0; SET auto_explain.log_level = notice; SET auto_explain.log_format = json;
		SET auto_explain.log_analyze = on; SET auto_explain.log_buffers = on; SET auto_explain.log_timing = off`)

	return table, func(do func()) cost {
		total = cost{}
		do()
		return total
	}
}

func TestCostsDoNotGrowWithTheHistory(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it fills eight tables")
	}

	const smallAccounts = `INSERT INTO line SELECT n % 200, md5(n::text), n, now(), 1, 1, '' FROM generate_series(1, 2000) AS n;`
	tests := []struct{ statistics, beforeGrowth, afterGrowth string }{
		{"none", "", ""},
		{"of the empty table", "VACUUM ANALYZE line", ""},
		{"of small accounts", smallAccounts + "ANALYZE line", ""},
		{"current", smallAccounts, "ANALYZE line"},
	}
	for _, test := range tests {
		for _, mode := range []string{"force_custom_plan", "force_generic_plan"} {
			t.Run(test.statistics+", "+mode, func(t *testing.T) {
				table, measure := newMeteredTable(t, mode)
				run(t, table, test.beforeGrowth)
				deposit(t, table, "hot", "first") // The generic plans are made now.
				page(t, table, "hot", 0, 10)
				assert.Must(t, table.Expire(t.Context(), time.Hour))

				lines := 100 // The lower numbers are left to the pipeline.
				for _, history := range []int{1000, 20_000} {
					addHistory(t, table, "hot", lines+1, history)
					run(t, table, test.afterGrowth)
					lines = history
					checkCosts(t, table, measure, history)
				}
			})
		}
	}
}

// checkCosts has the same bounds for any history. Those of buffers leave room for indexes of three levels.
func checkCosts(t *testing.T, table *Table, measure func(func()) cost, history int) {
	var ids []string
	for n := range 10 {
		ids = append(ids, fmt.Sprint(n, "-", history))
	}

	tests := []struct {
		name             string
		rows, maxBuffers int
		do               func()
	}{
		{"10 entries", 0, 220, func() { deposit(t, table, "hot", ids...) }},
		{"10 duplicates", 10, 70, func() { deposit(t, table, "hot", ids...) }},
		{"a page of 10", 10, 10, func() { page(t, table, "hot", int64(history/2), 10) }},
		{"an idle expiry", 0, 10, func() { assert.Must(t, table.Expire(t.Context(), time.Hour)) }},
	}
	for _, test := range tests {
		got := measure(test.do)
		t.Logf("%s after %d lines: %+v", test.name, history, got)
		if got.rows != test.rows || got.buffers > test.maxBuffers {
			t.Errorf("%s after %d lines: got %+v, want %d rows and at most %d buffers", test.name, history, got, test.rows, test.maxBuffers)
		}
	}
}
