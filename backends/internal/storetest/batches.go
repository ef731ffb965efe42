package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/share"
)

// atOnce is how many writes of a sort come at once in Batches.
const atOnce = 4

// Gathered is a group that waits for as many operations as come at once in [Batches], and runs them
// as one batch.
func Gathered[T any](run func(context.Context, []T) []error) *share.Group[T] {
	var mu sync.Mutex
	var batch []T
	var answers []chan error
	return share.New(share.Config[T]{Workers: atOnce, Max: 1, Run: func(ctx context.Context, one []T) []error {
		answer := make(chan error, 1)
		mu.Lock()
		batch, answers = append(batch, one...), append(answers, answer)
		if len(batch) == atOnce {
			for i, err := range run(ctx, batch) {
				answers[i] <- err
			}
			batch, answers = nil, nil
		}
		mu.Unlock()
		return []error{<-answer}
	}})
}

// Batches checks that writes which share a batch do the same as writes that come one by one: each
// gets its own result, whatever becomes of the others. gather makes the groups of together
// [Gathered].
func Batches(t *testing.T, alone, together Whole, gather func()) {
	t.Helper()
	ctx := t.Context()
	type write func(e Whole, record durable.StoredRecord, log durable.StoredLog) error
	commit := func(key string, behind bool) write {
		return func(e Whole, record durable.StoredRecord, _ durable.StoredLog) error {
			got, err := e.Commit(ctx, key, record.Fence, durable.StoredRecord{Behind: behind, Body: []byte(key + " of " + fmt.Sprint(record.Fence != 0))})
			if now, readErr := e.Read(ctx, key); err == nil && (got.Fence != now.Fence || got.Behind != now.Behind || readErr != nil) {
				return fmt.Errorf("got %+v, and then read %+v, %w", got, now, readErr)
			}
			return err
		}
	}
	settle := func(key, view string, ids ...string) write {
		return func(e Whole, record durable.StoredRecord, _ durable.StoredLog) error {
			return e.Settle(ctx, key, record.Fence, []byte(view), rowsOf(key, ids))
		}
	}
	put := func(key string, ids ...string) write {
		return func(e Whole, _ durable.StoredRecord, _ durable.StoredLog) error {
			return e.Put(ctx, key, rowsOf(key+" later", ids))
		}
	}
	add := func(key string, ids ...string) write {
		return func(e Whole, _ durable.StoredRecord, log durable.StoredLog) error {
			var added []durable.StoredEntry
			for i, row := range rowsOf(key, ids) {
				added = append(added, durable.StoredEntry{Pos: log.Len + int64(i), ID: row.ID, Body: row.Body})
			}
			fence, marks, err := e.CommitLog(ctx, key, log.Fence, []byte(fmt.Sprint(ids)), added)
			now, readErr := e.ReadLog(ctx, key, nil)
			if err == nil && (fence != now.Fence || !slices.Equal(sorted(marks), sorted(now.Marks)) || readErr != nil) {
				return fmt.Errorf("got %d, %+v, and then read %+v, %w", fence, marks, now, readErr)
			}
			return err
		}
	}
	move := func(key, view string, shown int64) write {
		return func(e Whole, _ durable.StoredRecord, log durable.StoredLog) error {
			read := log.Marks[slices.IndexFunc(log.Marks, func(m backends.Mark) bool { return m.View == view })]
			got, err := e.MoveMark(ctx, key, read, backends.Move{Shown: shown})
			now, readErr := e.ReadLog(ctx, key, nil)
			if err == nil && (!slices.Contains(now.Marks, got) || readErr != nil) {
				return fmt.Errorf("got %+v, and then read %+v, %w", got, now, readErr)
			}
			return err
		}
	}
	stale := func(w write) write {
		return func(e Whole, record durable.StoredRecord, log durable.StoredLog) error {
			record.Fence, log.Fence, log.Marks = record.Fence+1000, log.Fence+1000, slices.Clone(log.Marks)
			for i := range log.Marks {
				log.Marks[i].Fence += 1000
			}
			return w(e, record, log)
		}
	}
	absent := func(w write) write {
		return func(e Whole, _ durable.StoredRecord, _ durable.StoredLog) error {
			return w(e, durable.StoredRecord{}, durable.StoredLog{})
		}
	}
	for _, view := range []string{"v", "w"} {
		assert.Must(t, errors.Join(alone.Register(ctx, view), together.Register(ctx, view)))
	}
	gather()
	for _, batch := range []struct {
		name   string
		writes map[string]write // by their keys
	}{
		{"new records", map[string]write{"a": commit("a", true), "b": commit("b", false), "c": commit("c", true), "d": commit("d", true)}},
		{"records of which two are there", map[string]write{"a": absent(commit("a", true)), "e": commit("e", false), "b": absent(commit("b", true)), "f": commit("f", true)}},
		{"commits", map[string]write{"a": commit("a", false), "b": commit("b", true), "c": stale(commit("c", true)), "f": commit("f", true)}},
		{"projections", map[string]write{"a": settle("a", "of a", "1", "2"), "b": stale(settle("b", "of b", "1")), "c": settle("c", "", "3", "1"), "f": settle("f", "of f")}},
		{"rows", map[string]write{"a": put("a", "3", "1"), "b": put("b", "1"), "c": put("c"), "d": put("d", "5", "4")}},
		{"new logs", map[string]write{"a": add("a", "1", "2"), "b": add("b", "1"), "c": add("c", "2", "1", "3"), "d": add("d", "4")}},
		{"logs of which two are there", map[string]write{"a": absent(add("a", "3")), "e": add("e", "1", "2"), "b": absent(add("b", "2")), "f": add("f", "1")}},
		{"appends", map[string]write{"a": add("a", "3"), "b": stale(add("b", "2")), "c": add("c", "4", "5"), "d": add("d", "6", "4")}},
		{"moves", map[string]write{"a": move("a", "v", 2), "b": stale(move("b", "v", 1)), "c": move("c", "w", 5), "d": move("d", "v", 7)}},
	} {
		var all sync.WaitGroup
		for key, write := range batch.writes {
			do := func(e Whole) error {
				record, err := e.Read(ctx, key)
				if err != nil {
					return err
				}
				log, err := e.ReadLog(ctx, key, nil)
				if err != nil {
					return err
				}
				return write(e, record, log)
			}
			want := fmt.Sprint(do(alone))
			all.Go(func() {
				if got := fmt.Sprint(do(together)); got != want {
					t.Errorf("%s: %s: got %s, want %s as alone", batch.name, key, got, want)
				}
			})
		}
		all.Wait()
		for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
			if got, want := contents(t, together, key), contents(t, alone, key); got != want {
				t.Errorf("%s: %s:\ngot  %s\nwant %s", batch.name, key, got, want)
			}
		}
	}
}

// contents returns all that an engine has for key, but for the fences.
func contents(t *testing.T, e Whole, key string) string {
	t.Helper()
	record, recordErr := e.Read(t.Context(), key)
	view, viewErr := e.View(t.Context(), key)
	rows, rowsErr := e.Rows(t.Context(), key)
	log, logErr := e.ReadLog(t.Context(), key, nil)
	entries, entriesErr := e.Entries(t.Context(), key, 0, log.Len)
	assert.Must(t, errors.Join(recordErr, viewErr, rowsErr, logErr, entriesErr))
	var all strings.Builder
	fmt.Fprintf(&all, "record %t %s, view %s, rows %s, log from %d to %d %s", record.Behind, record.Body, view, rows, log.First, log.Len, log.State)
	for _, m := range sorted(log.Marks) {
		fmt.Fprintf(&all, ", %s shows %d from %d on, behind %t", m.View, m.Shown, m.First, m.Behind)
	}
	for _, entry := range entries {
		fmt.Fprintf(&all, ", %d %s %s", entry.Pos, entry.ID, entry.Body)
	}
	return all.String()
}

func rowsOf(key string, ids []string) (rows []durable.StoredRow) {
	for _, id := range ids {
		rows = append(rows, durable.StoredRow{ID: id, Body: []byte("row " + id + " of " + key)})
	}
	return rows
}

func sorted(marks []backends.Mark) []backends.Mark {
	return slices.SortedFunc(slices.Values(marks), func(a, b backends.Mark) int { return strings.Compare(a.View, b.View) })
}
