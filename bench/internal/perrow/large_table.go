package perrow

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// All contenders of [LargeTable] use postgres.OpenTable, and differ in their table of lines.
const (
	smallTable  = "small table"
	partitioned = "100 partitions"
	millionRows = "a million rows"
)

// LargeTable measures what partitions and a long history cost the writers of postgres.OpenTable.
var LargeTable = suite.Section{
	Name: "large-table", Rounds: 3, Window: load.Window{Warm: 500 * time.Millisecond, Measure: 750 * time.Millisecond},
	Summary: summarizeLoad, Page: report.Readme,
	Suites: []suite.Suite{ownTableSuite(largeTableLoads)},
}

var largeTableLoads = []workload{
	{name: "64 callers on one key", callers: 64, keys: 1, contenders: []string{smallTable, partitioned, millionRows}},
	{name: "one caller on one key", callers: 1, keys: 1, contenders: []string{smallTable, partitioned, millionRows}},
	{name: "64 callers on 20 keys", callers: 64, keys: 20, contenders: []string{smallTable, partitioned}},
	{name: "3 instances on 20 keys", callers: 64, keys: 20, instances: 3, contenders: []string{smallTable, partitioned}},
}

// lineHistory is what the table of lines holds before a round.
type lineHistory struct {
	rows, partitions int
}

var lineHistories = map[string]lineHistory{
	smallTable:  {rows: 10_000},
	partitioned: {rows: 10_000, partitions: 100},
	millionRows: {rows: 1_000_000},
}

const (
	// partitionLines takes the number of partitions. Each has a day, and the last begins now.
	partitionLines = `
ALTER TABLE line RENAME TO unpartitioned;
CREATE TABLE line (LIKE unpartitioned, PRIMARY KEY (account, id, booked_at)) PARTITION BY RANGE (booked_at);
CREATE INDEX ON line (booked_at);

DO $$ BEGIN
	FOR age IN 0 .. %d - 1 LOOP
		EXECUTE format('CREATE TABLE line_%%s PARTITION OF line FOR VALUES FROM (%%L) TO (%%L)',
			age, now() - age * interval '24 hours', now() - (age - 1) * interval '24 hours');
	END LOOP;
END $$`

	// Arguments: keys, rows, days. The IDs are spread over the range of the random ones. The lines have no cents.
	insertOldLines = `
INSERT INTO line
SELECT ($1::text[])[1 + n % cardinality($1::text[])],
	lpad(to_hex(n * (4294967295 / $2::int)), 8, '0') || '-0000-0000-0000-000000000000',
	now() - (1 - n::float8 / $2::int) * $3::int * interval '24 hours', 0, 0
FROM generate_series(1, $2::int) AS n`

	// The planner could look up an ID in this index, and would then read all lines of the account.
	indexByAccountAndTime = `CREATE INDEX ON line (account, booked_at)`
)

// addHistory fills the empty table of lines, if the contender has a history.
func (r ownTableRound) addHistory(ctx context.Context, contender string, keys []string) error {
	h, ok := lineHistories[contender]
	if !ok {
		return nil
	}
	if r.config.Quick {
		h = lineHistory{rows: h.rows / 1000, partitions: min(h.partitions, 3)}
	}

	if h.partitions > 0 {
		if _, err := r.admin.Exec(ctx, fmt.Sprintf(partitionLines, h.partitions)); err != nil {
			return err
		}
	}
	if _, err := r.admin.Exec(ctx, insertOldLines, keys, h.rows, max(h.partitions-1, 1)); err != nil {
		return err
	}
	if _, err := r.admin.Exec(ctx, indexByAccountAndTime); err != nil {
		return err
	}

	_, err := r.admin.Exec(ctx, "VACUUM ANALYZE line") // Otherwise autovacuum could start during the round.
	return err
}
