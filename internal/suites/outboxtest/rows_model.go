package outboxtest

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// rowsStep is one step of a history. Each action uses some of the fields.
type rowsStep struct {
	Action      string
	Key         int
	IDs         []string
	Size        int
	NewestFirst bool
}

var rowsHistories = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) rowsStep {
	// The IDs are few, so that duplicates and forgotten IDs are common.
	id := rapid.Map(rapid.IntRange(0, 40), func(n int) string { return fmt.Sprint("é/", n) })
	actions := []string{"page", "book", "page", "expire", "book", "page", "remove", "page", "delete", "page"}

	return rowsStep{
		Action:      rapid.SampledFrom(actions).Draw(t, "action"),
		Key:         rapid.IntRange(0, 1).Draw(t, "key"),
		IDs:         rapid.SliceOfNDistinct(id, 3, 12, rapid.ID).Draw(t, "ids"),
		Size:        rapid.IntRange(1, 7).Draw(t, "size"),
		NewestFirst: rapid.Bool().Draw(t, "newest first"),
	}
}), 40, 40)

// rowsModel has what a store must have. Every batch pays another amount, so no two rows are equal.
type rowsModel struct {
	t     *testing.T
	store RowsStore

	rows    map[string][]entry
	readers map[string]*reader
	batches int
}

// reader is a client that is part of the way through the pages of a key.
type reader struct {
	query   outbox.PageQuery
	atStart []entry
	seen    []entry
}

// followModel writes, expires and deletes between the pages of readers, and writes in the middle of expiries.
func followModel(t *testing.T, store RowsStore, histories int) {
	var history []rowsStep
	defer func() {
		if t.Failed() {
			t.Logf("the history: %+v", history)
		}
	}()

	for seed := range histories {
		m := &rowsModel{t: t, store: store, rows: map[string][]entry{}, readers: map[string]*reader{}}
		keys := []string{fmt.Sprint(seed), fmt.Sprint(seed, "/é %")} // One is a prefix of the other.

		history = nil
		for _, step := range rowsHistories.Example(seed) {
			history = append(history, step)
			m.do(keys[step.Key], step)
		}

		for _, key := range keys {
			for m.readers[key] != nil {
				m.page(key, rowsStep{Size: 7})
			}
			store.wantRows(t, key, m.rows[key])
		}
	}
}

func (m *rowsModel) do(key string, step rowsStep) {
	switch {
	case step.Action == "page":
		m.page(key, step)
	case step.Action == "expire":
		m.expire(key, step)
	case step.Action == "remove" && m.store.Engine != nil:
		m.removeAtCursor(key)
	case step.Action == "delete" && m.store.Engine != nil:
		m.store.deleteKey(m.t, key)
		m.rows[key] = nil
	default:
		m.book(key, step.IDs)
	}
}

// book checks that exactly the IDs without a row are applied.
func (m *rowsModel) book(key string, ids []string) {
	unknown := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		return slices.ContainsFunc(m.rows[key], func(e entry) bool { return e.ID == id })
	})

	m.batches++
	added := m.store.book(m.t, key, m.batches, ids...)
	assert.Equal(m.t, len(added), len(unknown))

	m.rows[key] = append(m.rows[key], added...)
}

// expire calls all rows of key old but one, so that the rows after that one must stay too.
func (m *rowsModel) expire(key string, step rowsStep) {
	before := m.rows[key]
	young := min(2*step.Size-1, len(before))

	wrote := false
	removed, err := m.store.Other.Expire(m.t.Context(), func(of string, e entry) bool {
		if of != key {
			return false
		}
		if !wrote {
			wrote = true
			m.book(key, step.IDs)
		}

		at := slices.Index(before, e)
		return at >= 0 && at != young
	})
	assert.Must(m.t, err)
	assert.Equal(m.t, removed, young)

	m.rows[key] = m.rows[key][young:]
}

// removeAtCursor removes the last row that the reader has seen, and the rows on both sides of it.
func (m *rowsModel) removeAtCursor(key string) {
	r := m.readers[key]
	if r == nil {
		return
	}
	at := slices.Index(m.rows[key], r.seen[len(r.seen)-1])
	if at < 0 {
		return
	}

	from, to := max(at-1, 0), min(at+2, len(m.rows[key]))
	var ids []string
	for _, e := range m.rows[key][from:to] {
		ids = append(ids, e.ID)
	}

	record := assert.Value(m.store.Engine.Read(m.t.Context(), key))
	assert.Must(m.t, m.store.Engine.RemoveRows(m.t.Context(), key, record.Fence, ids))
	m.rows[key] = slices.Concat(m.rows[key][:from], m.rows[key][to:])
}

// page reads the next page of the key's reader, from either process.
func (m *rowsModel) page(key string, step rowsStep) {
	r := m.readers[key]
	if r == nil {
		r = &reader{query: outbox.PageQuery{NewestFirst: step.NewestFirst}, atStart: slices.Clone(m.rows[key])}
		m.readers[key] = r
	}

	process := m.store.Store
	if step.Size%2 == 0 {
		process = m.store.Other
	}

	r.query.Size = step.Size
	page, next, err := process.Page(m.t.Context(), key, r.query)
	assert.Must(m.t, err)
	assert.Equal(m.t, url.QueryEscape(next), next)

	if len(page) > step.Size || next != "" && len(page) < step.Size || len(among(page, m.rows[key])) != len(page) {
		m.t.Fatalf("a page of size %d of %v is %v, with the cursor %q", step.Size, m.rows[key], page, next)
	}

	r.seen = append(r.seen, page...)
	r.query.Cursor = next
	if next == "" {
		m.finish(key, r)
	}
}

// finish checks that r has seen each row that existed throughout once, in order.
func (m *rowsModel) finish(key string, r *reader) {
	delete(m.readers, key)
	if r.query.NewestFirst {
		slices.Reverse(r.seen)
	}

	throughout := among(r.atStart, m.rows[key])
	if got := among(r.seen, throughout); !slices.Equal(got, throughout) {
		m.t.Fatalf("of the rows that existed throughout, the pages had\n%v, want\n%v", got, throughout)
	}
}

// among returns those of entries that are in set.
func among(entries, set []entry) []entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !slices.Contains(set, e) })
}
