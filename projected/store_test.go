package projected_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type storeError struct{ what string }

func (f *storeError) Error() string  { return f.what }
func (f *storeError) Conflict() bool { return f == conflict }

// If a script returns lost, the operation is done and fails all the same. With any other error it
// is not done.
var (
	lost     = &storeError{"lost"}
	refused  = &storeError{"refused"}
	conflict = &storeError{"conflict"}
)

// record has both kinds of marker: done is the number of projected entries, for a whole-record
// view, and behind is the flag for a view of rows.
type record struct {
	version int
	log     []string
	done    int
	behind  bool
}

func (r record) pending() bool { return r.behind }

func step(r record, input string) (record, string, bool) {
	if at := slices.Index(r.log, input); at >= 0 {
		return r, fmt.Sprint(at), false
	}
	if input == "bad" {
		return r, "rejected", false
	}
	r.log, r.behind = append(slices.Clip(r.log), input), true
	return r, fmt.Sprint(len(r.log) - 1), true
}

// touch is a step that makes the record pending, and answers with the input.
func touch(r record, input string) (record, string, bool) {
	r.behind = true
	return r, input, true
}

func ident(input string) string { return input }

// rules are the promises of the store, which a test can switch off one by one.
type rules struct {
	unfencedProject   bool
	unconditionalRows bool
	unfencedClear     bool
}

// store has records with views of both kinds. It calls on before each operation, unless it is nil,
// with the number of operations of this kind so far. on may use the store itself, as another writer
// would.
type store struct {
	rules
	on func(op string, n int) error

	mu      sync.Mutex
	records map[string]record
	views   map[string][]string // the views of whole records, which are appended to
	rows    map[string][]string // the views of rows, which are appended to
	ops     []string
	counts  map[string]int
}

func newStore() *store {
	return &store{
		records: map[string]record{}, views: map[string][]string{}, rows: map[string][]string{}, counts: map[string]int{},
	}
}

// shown returns the view of key while others may write it.
func (s *store) shown(key string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.views[key]
}

// do runs apply as the operation op, unless the script says otherwise.
func (s *store) do(op string, apply func() error) error {
	s.mu.Lock()
	s.counts[op]++
	n := s.counts[op]
	s.ops = append(s.ops, op)
	s.mu.Unlock()
	var err error
	if s.on != nil {
		if err = s.on(op, n); err != nil && !errors.Is(err, lost) {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if applied := apply(); applied != nil {
		return applied
	}
	return err
}

func (s *store) Read(_ context.Context, key string) (r record, err error) {
	err = s.do("read", func() error { r = s.records[key]; return nil })
	return r, err
}

func (s *store) holds(key string, r record) bool {
	held := s.records[key]
	return held.version == r.version && held.behind == r.behind
}

func (s *store) put(key string, r record) record {
	r.version++
	s.records[key] = r
	return r
}

func (s *store) Commit(_ context.Context, key string, read, next record) (stored record, err error) {
	err = s.do("commit", func() error {
		if !s.holds(key, read) {
			return conflict
		}
		stored = s.put(key, next)
		return nil
	})
	return stored, err
}

func (s *store) Project(_ context.Context, key string, r record) error {
	return s.do("project", func() error {
		if !s.unfencedProject && !s.holds(key, r) {
			return conflict
		}
		s.views[key] = append(s.views[key], r.log[r.done:]...)
		if r.version == s.records[key].version {
			r.done, r.behind = len(r.log), false
			s.put(key, r)
		}
		return nil
	})
}

func (s *store) Missing(_ context.Context, key string, r record) (ids []string, err error) {
	err = s.do("missing", func() error {
		for _, id := range r.log {
			if !slices.Contains(s.rows[key], id) {
				ids = append(ids, id)
			}
		}
		return nil
	})
	return ids, err
}

func (s *store) Put(_ context.Context, key string, rows []string) []error {
	errs := make([]error, len(rows))
	for i, row := range rows {
		errs[i] = s.do("put "+row, func() error {
			if s.unconditionalRows || !slices.Contains(s.rows[key], row) {
				s.rows[key] = append(s.rows[key], row)
			}
			return nil
		})
	}
	return errs
}

func (s *store) Clear(_ context.Context, key string, r record) error {
	return s.do("clear", func() error {
		if !s.unfencedClear && !s.holds(key, r) {
			return conflict
		}
		r = s.records[key]
		r.behind = false
		s.put(key, r)
		return nil
	})
}

func (s *store) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var keys []string
		err := s.do("list", func() error {
			for key, r := range maps.All(s.records) {
				if r.behind {
					keys = append(keys, key)
				}
			}
			slices.Sort(keys)
			return nil
		})
		for _, key := range keys {
			if !yield(key, nil) {
				return
			}
		}
		if err != nil {
			yield("", err)
		}
	}
}

func (s *store) take() (ops []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ops, s.ops = s.ops, nil
	return ops
}

// add commits an entry, as another writer would.
func (s *store) add(key string, entries ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.records[key]
	r.log, r.behind = append(slices.Clip(r.log), entries...), true
	s.put(key, r)
}

// Tests use these type arguments unless a type is their subject, because the compiler builds the pipeline and its ferry
// again for each other combination. Another pointer in the place of *store or *storeError costs little.
type (
	write   = projected.ProjectedWrite[*store, *storeError, string, string, string, record, string]
	outcome = projected.Outcome[*storeError, string]
)

func commit(retries int) fold.FoldWrite[*store, *storeError, string, string, string, record, string] {
	return fold.New[*storeError](ident, (*store).Read, step, (*store).Commit, schedule.Recurs(retries))
}

func whole(retries int) write {
	return projected.WholeRecord(commit(retries), record.pending, (*store).Project)
}

func rowOf(r record) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, id := range r.log {
			if !yield(id, id) {
				return
			}
		}
	}
}

func perRow(retries int) write {
	return projected.New(commit(retries), record.pending,
		projected.Rows(rowOf, (*store).Missing, (*store).Put, (*store).Clear))
}
