package expiry_test

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// store has the methods of every sort of engine. Each record has a copy of its key's last row at first.
type store struct {
	durable.Engine
	rowstore.Pager

	pageLen int
	// fault runs before each request, and can make it fail.
	fault func(method string, keys ...string) error

	mu       sync.Mutex
	keys     []string
	rows     map[string][]rowstore.Row
	records  map[string]durable.StoredRecord
	requests int

	repliesMu    sync.Mutex
	largestReply int
}

const bareRecord = `{"version":1,"state":0}`

func newStore(keys, rows, width int) *store {
	s := &store{pageLen: 10, rows: map[string][]rowstore.Row{}, records: map[string]durable.StoredRecord{}}
	s.heal()

	body := make([]byte, width)
	for i := range keys {
		key := fmt.Sprintf("%04d", i)
		s.keys = append(s.keys, key)
		s.records[key] = durable.StoredRecord{Fence: 1, Body: fmt.Appendf(nil, `{"outbox":[{"id":"%d"}],%s`, rows, bareRecord[1:])}
		for seq := 1; seq <= rows; seq++ {
			s.rows[key] = append(s.rows[key], rowstore.Row{Key: key, ID: fmt.Sprint(seq), Seq: int64(seq), Body: body})
		}
	}
	return s
}

// sorts has a way to present a store as each sort of engine that lists its keys.
var sorts = map[string]func(*store) durable.Engine{
	"Surveyor":     func(s *store) durable.Engine { return s },
	"bodyReplacer": func(s *store) durable.Engine { return replacer{s} },
	"unindexed":    func(s *store) durable.Engine { return unindexed{s} },
	"concurrent":   func(s *store) durable.Engine { return concurrent{s} },
	"FirstPager":   func(s *store) durable.Engine { return firstPager{s} },
	"ShortKeys":    func(s *store) durable.Engine { return unindexedFirstPager{firstPager{s}} },
	"KeyReader": func(s *store) durable.Engine {
		return struct {
			durable.Engine
			rowstore.KeyReader
		}{s, s}
	},
	"user": func(s *store) durable.Engine { return struct{ durable.Engine }{s} },
}

type unindexed struct{ *store }

func (u unindexed) RowsIndexed(ctx context.Context) (bool, error) {
	_, err := u.store.RowsIndexed(ctx)
	return false, err
}

type concurrent struct{ *store }

func (concurrent) Traits() bundled.Traits { return bundled.Traits{KeysAtOnce: 4} }

type firstPager struct{ *store }

// FirstPages returns the newest rows first, because the order is not promised.
func (f firstPager) FirstPages(_ context.Context, keys []string, limit, maxBody int) ([]rowstore.Row, error) {
	rows, err := f.firstRows(keys, limit, maxBody)
	slices.Reverse(rows)
	return rows, err
}

func (f firstPager) ShortKeys(ctx context.Context, keys []string, limit, maxBody int) ([]rowstore.Row, error) {
	rows, err := f.FirstPages(ctx, keys, limit, maxBody)
	for i, row := range rows {
		if len(f.rows[row.Key]) > limit {
			rows[i].Body = nil
		}
	}
	return rows, err
}

type unindexedFirstPager struct{ firstPager }

func (u unindexedFirstPager) RowsIndexed(ctx context.Context) (bool, error) {
	return unindexed{u.store}.RowsIndexed(ctx)
}

func (s *store) heal() {
	s.fault = func(string, ...string) error { return nil }
}

// unfinished returns the keys that have a row or a copy.
func (s *store) unfinished() []string {
	return slices.DeleteFunc(slices.Clone(s.keys), func(key string) bool {
		return len(s.rows[key]) == 0 && string(s.records[key].Body) == bareRecord
	})
}

// request runs answer unless the request fails.
func (s *store) request(method string, keys []string, answer func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.requests++
	if err := s.fault(method, keys...); err != nil {
		return err
	}
	answer()
	return nil
}

func (s *store) noteReply(rows []rowstore.Row) {
	size := 0
	for _, row := range rows {
		size += len(row.Body)
	}

	s.repliesMu.Lock()
	defer s.repliesMu.Unlock()
	s.largestReply = max(s.largestReply, size)
}

func (s *store) has(key, id string) bool {
	return slices.ContainsFunc(s.rows[key], func(row rowstore.Row) bool { return row.ID == id })
}

func (s *store) remove(key string, ids ...string) {
	s.rows[key] = slices.DeleteFunc(s.rows[key], func(row rowstore.Row) bool { return slices.Contains(ids, row.ID) })
}

func (s *store) List(ctx context.Context, _ durable.Listing, from string) ([]string, string, error) {
	return s.ListKeys(ctx, from)
}

func (s *store) ListKeys(_ context.Context, from string) (keys []string, next string, err error) {
	err = s.request("list", nil, func() {
		first, _ := slices.BinarySearch(s.keys, from)
		keys = s.keys[first:min(first+s.pageLen, len(s.keys))]
		if len(keys) == s.pageLen {
			next = keys[len(keys)-1] + "\x00"
		}
	})
	return keys, next, err
}

func (s *store) RowsIndexed(context.Context) (bool, error) {
	return true, s.request("indexed", nil, func() {})
}

func (s *store) Read(_ context.Context, key string) (record durable.StoredRecord, err error) {
	err = s.request("record", []string{key}, func() { record = s.records[key] })
	return record, err
}

func (s *store) Commit(_ context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	err := s.request("commit", []string{key}, func() {
		if s.records[key].Fence == fence {
			next.Fence = fence + 1
			s.records[key] = next
		}
	})
	if err == nil && next.Fence == 0 {
		err = &backends.Error{Class: backends.ErrConflict}
	}
	return next, err
}

func (s *store) RecordPrefixes(_ context.Context, keys []string) (map[string][]byte, error) {
	prefixes := map[string][]byte{}
	return prefixes, s.request("record", keys, func() {
		for _, key := range keys {
			prefixes[key] = s.records[key].Body
		}
	})
}

func (s *store) Present(_ context.Context, key string, ids []string) (present []string, err error) {
	err = s.request("present", []string{key}, func() {
		present = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !s.has(key, id) })
	})
	return present, err
}

func (s *store) KeysWithRow(_ context.Context, ids map[string]string) (keys []string, err error) {
	err = s.request("present", nil, func() {
		for key, id := range ids {
			if s.has(key, id) {
				keys = append(keys, key)
			}
		}
	})
	return keys, err
}

func (s *store) ReadKey(_ context.Context, key string) (record []byte, rows []rowstore.Row, err error) {
	err = s.request("rows", []string{key}, func() { record, rows = s.records[key].Body, slices.Clone(s.rows[key]) })
	return record, rows, err
}

func (s *store) Rows(ctx context.Context, key string) (stored []durable.StoredRow, err error) {
	_, rows, err := s.ReadKey(ctx, key)
	for _, row := range rows {
		stored = append(stored, durable.StoredRow{ID: row.ID, Body: row.Body})
	}
	return stored, err
}

func (s *store) PageRows(ctx context.Context, key string, r rowstore.Range) ([]rowstore.Row, error) {
	_, rows, err := s.ReadKey(ctx, key)
	rows = slices.DeleteFunc(rows, func(row rowstore.Row) bool { return row.Seq < r.From || row.Seq > r.To })
	if r.NewestFirst {
		slices.Reverse(rows)
	}

	if r.Limit > 0 {
		rows = rows[:min(r.Limit, len(rows))]
	}
	s.noteReply(rows)
	return rows, err
}

func (s *store) OldestRows(_ context.Context, keys []string, maxBody int) ([]rowstore.Row, error) {
	return s.firstRows(keys, 1, maxBody)
}

func (s *store) firstRows(keys []string, limit, maxBody int) (rows []rowstore.Row, err error) {
	err = s.request("rows", keys, func() {
		for _, key := range keys {
			for _, row := range s.rows[key][:min(limit, len(s.rows[key]))] {
				if len(row.Body) > maxBody {
					row.Body = nil
				}
				rows = append(rows, row)
			}
		}
	})
	s.noteReply(rows)
	return rows, err
}

func (s *store) RemoveRows(_ context.Context, key string, _ backends.Fence, ids []string) error {
	return s.request("remove", []string{key}, func() { s.remove(key, ids...) })
}

func (s *store) RemoveUnchanged(_ context.Context, rows []rowstore.Row) (removed int, err error) {
	var keys []string
	for _, row := range rows {
		keys = append(keys, row.Key)
	}

	err = s.request("remove", keys, func() {
		for _, row := range rows {
			if s.has(row.Key, row.ID) {
				s.remove(row.Key, row.ID)
				removed++
			}
		}
	})
	return removed, err
}
