package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/internal/assert"
)

// The new view replaces that of release 0.8 in place, and takes no reader's access away, even an indirect one.
func TestAHarmlessSQLView_Upgrade(t *testing.T) {
	t.Parallel()

	const columns = `SELECT string_agg(concat_ws(' ', attname, atttypid, attcollation), ', ' ORDER BY attnum)
		FROM pg_attribute WHERE attrelid = 'goferry_events'::regclass`

	d, role := newDatabase(t, "UTF8"), fmt.Sprint("reader", schemas.Add(1))
	d.commitEvent("k", "1")

	assert.Must(t, d.installView(releasedView))
	run(t, d.pool, fmt.Sprintf("CREATE ROLE %s LOGIN; CREATE VIEW report AS SELECT * FROM goferry_events; GRANT SELECT (key) ON report TO %[1]s", role))
	released := d.value(columns)

	reader := d
	reader.pool = newPool(t, d.address+" user="+role+" search_path=pg_catalog", nil)

	for _, grant := range []string{"SELECT ON goferry.log, goferry.entry", "USAGE ON SCHEMA goferry"} {
		if err := d.installView("events.sql"); err == nil || !strings.Contains(err.Error(), "no longer read goferry_events: "+role+"\n") {
			t.Errorf("without %s: got %v, want an error that names the reader", grant, err)
		}

		assert.Equal(t, reader.value("SELECT key FROM public.report"), "k")
		run(t, d.pool, "GRANT "+grant+" TO "+role)
	}

	for range 2 {
		assert.Must(t, d.installView("events.sql"))
		assert.Equal(t, d.value(columns), released)
		assert.Equal(t, reader.value("SELECT key FROM public.report"), "k")
	}

	// The function is inlined, so a query of one key does not read the others.
	run(t, d.pool, `INSERT INTO goferry.log (kind, key, fence, len, state) SELECT 'notes', n, 1, 1, '' FROM generate_series(1, 2000) AS n;
		INSERT INTO goferry.entry SELECT id, 0, '', '' FROM goferry.log WHERE key <> 'k'; ANALYZE goferry.log, goferry.entry`)

	plan := d.value("EXPLAIN (FORMAT YAML) SELECT * FROM goferry_events WHERE service = 'notes' AND key = 'k'")
	if !strings.Contains(plan, "log_kind_key_key") || strings.Contains(plan, "Seq Scan") {
		t.Errorf("got the plan\n%s\nwant only index scans", plan)
	}
}

func TestAHarmlessSQLView_WorksInOtherEncodings(t *testing.T) {
	t.Parallel()

	// These events read the same in every encoding.
	events := []struct{ json, want string }{
		{`"a\"\\u00e9\\\\303\n\u003c"`, "a\"\\u00e9\\\\303\n<"},
		{`"\u0000|\ud800|\uDC00|\ud83d\ude00"`, "?|?|?|?"},
		{"\"\xff|\xc3|\xed\xa0\x80|\x80\"", "?|?|?|?"},
	}

	tests := map[string]string{
		"LATIN1":       `é??\?` + "\u0080",
		"WIN1252":      `é€?\??`,
		"EUC_JIS_2004": `é€日\??`,
		"SQL_ASCII":    `é€日\😀` + "\u0080",
	}

	for encoding, letters := range tests {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()

			d := newDatabase(t, encoding)
			assert.Must(t, d.installView("events.sql"))

			var want []string

			for i, event := range events {
				d.commitEvent(fmt.Sprint(i), event.json)
				want = append(want, event.want)
			}

			d.commitEvent("letters", "\"é€日\\\\😀\u0080\"")

			rows, _ := d.pool.Query(t.Context(), "SELECT data::jsonb #>> '{}' FROM goferry_events ORDER BY key")
			got, err := pgx.CollectRows(rows, pgx.RowTo[string])
			assert.Must(t, err)

			assert.Equal(t, fmt.Sprintf("%q", got), fmt.Sprintf("%q", append(want, letters)))
		})
	}
}
