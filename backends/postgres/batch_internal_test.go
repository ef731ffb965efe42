package postgres

import (
	"slices"
	"testing"
)

func TestMergeInserts(t *testing.T) {
	t.Parallel()
	const rows, merged = 64 + 16 + 4 + 2, 5
	tests := map[string]int{
		`INSERT INTO t VALUES ($1, $2)`:                                     merged,
		"\ninsert into \"a b\".t (x, \"y\")\nvalues($1,$2);":                merged,
		`INSERT INTO t VALUES ($2, $1)`:                                     rows,
		`INSERT INTO t VALUES ($1, $2, 3)`:                                  rows,
		`INSERT INTO t VALUES ($1), ($2)`:                                   rows,
		`INSERT INTO t VALUES ($1, $2 + (SELECT count(*) FROM t))`:          rows,
		`INSERT INTO t VALUES ($1, $2) ON CONFLICT (x) DO UPDATE SET y = 0`: rows,
	}
	for sql, want := range tests {
		var b Batch
		var queued, sent []any
		for i := range rows {
			b.Queue(sql, i, -i)
			queued = append(queued, i, -i)
		}
		form, err := formCache{}.formOf(b.queued[0])
		if err != nil {
			t.Fatal(err)
		}
		got := form.appendMerged(nil, b.queued)
		for _, s := range got {
			sent = append(sent, s.args...)
		}
		if len(got) != want || !slices.Equal(sent, queued) {
			t.Errorf("%s: got %d statements with %v, want %d with all arguments in order", sql, len(got), sent, want)
		}
	}
}
