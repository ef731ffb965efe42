package paging_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// letters has the IDs of a key's rows.
const letters = "abcdefghijkl"

// plainEngine can only return all rows.
type plainEngine struct{ durable.Engine }

func (plainEngine) Rows(context.Context, string) (rows []durable.StoredRow, err error) {
	for _, id := range letters {
		rows = append(rows, durable.StoredRow{ID: string(id)})
	}
	return rows, nil
}

// numberedEngine gives its rows the numbers 100, 200 and so on.
type numberedEngine struct {
	durable.Engine
	rowstore.Pager
}

func (numberedEngine) PageRows(_ context.Context, _ string, wanted rowstore.Range) (rows []rowstore.Row, err error) {
	for i, id := range letters {
		seq := int64(i+1) * 100
		if wanted.From <= seq && seq <= wanted.To {
			rows = append(rows, rowstore.Row{ID: string(id), Seq: seq})
		}
	}

	if wanted.NewestFirst {
		slices.Reverse(rows)
	}
	return rows[:min(len(rows), wanted.Limit)], nil
}

// Releases have given these cursors to clients. Never change them.
func TestReleasedCursors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		engine       durable.Engine
		newestFirst  bool
		want, cursor string
	}{
		{numberedEngine{}, false, "fghij", "AQAAAAAAAAJYpVcmAWPK9to"},
		{numberedEngine{}, true, "gfedc", "AQAAAAAAAAK8iXAAnNAf1aI"},
		{numberedEngine{}, false, "fghij", "AwAAAAAAAADIAAAAAAAABLCsrIbA5gnKkD4j6BYAOVlKLn0sA6lQeuIYrD5zQ_AWiT95u3tDWwUyJS8QyDYQ68rNCqmFYUe2xaqpQCZk8aQf3n0bchoeBjI-S26v-xRXxQ"},
		{numberedEngine{}, true, "gfedc", "AwAAAAAAAARMAAAAAAAABLCsrIbA5gnKkIJUwympKFD2GJ9AA0vnoZnefRtyGh4GMqqpQCZk8aQfzQqphWFHtsUlLxDINhDryj95u3tDWwUyGKw-c0PwFonGL_x8gzNoeg"},
		{plainEngine{}, false, "fghij", "AsqXgRLKG73KPiPoFgA5WUoufSwDqVB64hisPnND8BaJP3m7e0NbBTIlLxDINhDrys0KqYVhR7bFqqlAJmTxpB_efRtyGh4GMqyshsDmCcqQ54A8OMZ9Swo"},
		{plainEngine{}, true, "gfedc", "AsqXgRLKG73KGKw-c0PwFok_ebt7Q1sFMiUvEMg2EOvKzQqphWFHtsWqqUAmZPGkH959G3IaHgYyGJ9AA0vnoZmCVMMpqShQ9qyshsDmCcqQmysPnbBN-8U"},
	}
	for _, test := range tests {
		query := paging.Query{Key: "k", Size: 5, NewestFirst: test.newestFirst}
		_, next, err := paging.OfEngine(t.Context(), test.engine, query)
		assert.Must(t, err)
		if isForm1 := strings.HasPrefix(test.cursor, "AQ"); !isForm1 { // That form is only read.
			assert.Equal(t, next, test.cursor)
		}

		query.Cursor = test.cursor
		page, _, err := paging.OfEngine(t.Context(), test.engine, query)
		assert.Must(t, err)

		ids := ""
		for _, row := range page {
			ids += row.ID
		}
		assert.Equal(t, ids, test.want)
	}
}
