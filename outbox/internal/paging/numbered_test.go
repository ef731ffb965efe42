package paging_test

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// layout is an engine whose rows are the letters of a text. The number of each is its position, and dots are gaps.
type layout struct {
	durable.Engine
	rowstore.Pager

	text            string
	requests, scans int
}

func (l *layout) PageRows(_ context.Context, _ string, wanted rowstore.Range) (rows []rowstore.Row, err error) {
	l.requests++
	if wanted.Limit == 0 {
		l.scans++
	}

	for i, id := range l.text {
		if seq := int64(i + 1); id != '.' && wanted.From <= seq && seq <= wanted.To {
			rows = append(rows, rowstore.Row{ID: string(id), Seq: seq})
		}
	}
	if wanted.NewestFirst {
		slices.Reverse(rows)
	}
	return rows[:min(len(rows), cmp.Or(wanted.Limit, len(rows)))], nil
}

// page returns the IDs of the page of q, and moves q on to the next.
func (l *layout) page(t *testing.T, q *paging.Query) (ids string) {
	page, next, err := paging.OfEngine(t.Context(), l, *q)
	assert.Must(t, err)

	for _, row := range page {
		ids += row.ID
	}
	q.Cursor = next
	return ids
}

// rest returns the IDs of all pages from that of q on.
func (l *layout) rest(t *testing.T, q paging.Query) string {
	ids := l.page(t, &q)
	for q.Cursor != "" {
		ids += l.page(t, &q)
	}
	return ids
}

func TestPagesOfRows_ACursorKeepsItsPlaceAmongOtherNumbers(t *testing.T) {
	t.Parallel()
	const before = "....abcdefghijklmnop" // The cursors are between h and i.
	far := strings.Repeat(".", 30)

	tests := []struct{ name, after, forwards, backwards string }{
		{"unchanged", before, "ijklmnop", "hgfedcba"},
		{"lower numbers", "abcdefghijklmnop", "ijklmnop", "hgfedcba"},
		{"higher numbers", far + "abcdefghijklmnop", "ijklmnop", "hgfedcba"},
		{"other gaps", "a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p", "ijklmnop", "hgfedcba"},
		{"copied and partly expired", far + "ghijklmnop", "ijklmnop", "hg"},
		{"copied and expired", "nop", "nop", ""},
		{"expired", ".................nop", "nop", ""},
		{"expired and written again", ".................nophi", "nophi", ""},
		{"removed around the cursor", "....abc..........nop", "nop", "cba"},
		{"deleted", "", "", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for newestFirst, want := range map[bool]string{false: test.forwards, true: test.backwards} {
				q := paging.Query{Key: "k", Size: 8, NewestFirst: newestFirst}
				(&layout{text: before}).page(t, &q)

				q.Size = 1
				assert.Equal(t, (&layout{text: test.after}).rest(t, q), want)
			}
		})
	}
}

// The key was written between others and is copied after them, so its newest row is the last of both stores.
func TestPagesOfRows_ACursorKeepsItsPlaceIfOnlyTheNewestRowKeepsItsNumber(t *testing.T) {
	t.Parallel()
	const before, after = "a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p", "...............abcdefghijklmnop"

	for newestFirst, want := range map[bool]string{false: "ijklmnop", true: "hgfedcba"} {
		q := paging.Query{Key: "k", Size: 8, NewestFirst: newestFirst}
		(&layout{text: before}).page(t, &q)
		assert.Equal(t, (&layout{text: after}).rest(t, q), want)
	}
}

func TestAPageAfterAnExpiryReadsAllIDsOnlyIfNoNeighbourIsLeft(t *testing.T) {
	t.Parallel()
	const text, boundary, neighbours = "abcdefghijklmnopqrstuvwxyz", 13, 4

	for expired := range len(text) {
		backwards := []byte(text[min(expired, boundary):boundary])
		slices.Reverse(backwards)

		wantScans := 0
		if expired >= boundary+neighbours {
			wantScans = 1
		}

		for newestFirst, want := range map[bool]string{false: text[max(expired, boundary):], true: string(backwards)} {
			q := paging.Query{Key: "k", Size: boundary, NewestFirst: newestFirst}
			(&layout{text: text}).page(t, &q)

			q.Size = 1
			engine := &layout{text: strings.Repeat(".", expired) + text[expired:]}
			assert.Equal(t, engine.rest(t, q), want)
			assert.Equal(t, engine.scans, wantScans)
		}
	}
}

func TestAPageTakesOneRequestUntilTheNewestRowIsNear(t *testing.T) {
	t.Parallel()
	const text = "abcdefghijklmnopqrstuvwxyz"

	// Oldest first, the first page also reads the newest row, and so does the one that sees it.
	for newestFirst, want := range map[bool]int{false: 8, true: 6} {
		engine := &layout{text: text}
		assert.Equal(t, len(engine.rest(t, paging.Query{Key: "k", Size: 5, NewestFirst: newestFirst})), len(text))
		assert.Equal(t, engine.requests, want)
		assert.Equal(t, engine.scans, 0)
	}
}
