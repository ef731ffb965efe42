package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/store/bundled"
)

// Statements are those of an engine, which a test can break. They have names or are told apart by
// their texts.
type Statements interface {
	// Break lets those statements fail for which this is true.
	Break(which func(statement string) bool)
	// Failed returns the first statement that has failed since the last call, "" if none has.
	Failed() string
	// Mend lets all of them work again.
	Mend()
}

// Failures checks that whichever statement of an operation fails, the operation does. It returns the
// statements that were used.
func Failures(t *testing.T, e Whole, kinds func(context.Context) ([]string, error), statements Statements) (used map[string]bool) {
	t.Helper()
	ctx := t.Context()
	rows := make([]durable.StoredRow, 64+8+1) // SQLite has statements for so many rows at once.
	entries := make([]durable.StoredEntry, len(rows))
	for i := range rows {
		rows[i] = durable.StoredRow{ID: fmt.Sprint(i), Body: []byte("1")}
		entries[i] = durable.StoredEntry{Pos: int64(i), ID: fmt.Sprint(i), Body: []byte("1")}
	}
	end := int64(len(entries))
	entryAt := func(pos int64) []durable.StoredEntry {
		return []durable.StoredEntry{{Pos: pos, ID: fmt.Sprint(pos), Body: []byte("1")}}
	}
	write := func(context.Context, any) error { return nil }

	var record durable.StoredRecord // As it is before each operation.
	var log durable.StoredLog
	used = map[string]bool{}
	for _, operation := range []struct {
		name string
		do   func() error
	}{
		{"Commit of a new record", func() error {
			_, err := e.Commit(ctx, "a", 0, durable.StoredRecord{Behind: true, Body: []byte("1")})
			return err
		}},
		{"Commit", func() error {
			_, err := e.Commit(ctx, "a", record.Fence, durable.StoredRecord{Behind: true, Body: []byte("2")})
			return err
		}},
		{"Refuse", func() error { return e.Refuse(ctx, "a", record.Fence, "no", false) }},
		{"Read", func() error { _, err := e.Read(ctx, "a"); return err }},
		{"List", func() error { _, _, err := e.List(ctx, durable.AllKeys, ""); return err }},
		{"List of pending keys", func() error { _, _, err := e.List(ctx, durable.PendingKeys, ""); return err }},
		{"List of parked keys", func() error { _, _, err := e.List(ctx, durable.ParkedKeys, ""); return err }},
		{"Lag", func() error { _, err := e.Lag(ctx); return err }},
		{"Settle", func() error { return e.Settle(ctx, "a", record.Fence, []byte("1"), rows) }},
		{"Put", func() error { return e.Put(ctx, "a", rows) }},
		{"View", func() error { _, err := e.View(ctx, "a"); return err }},
		{"PutView", func() error { return e.PutView(ctx, "a", record.Fence, []byte("2")) }},
		{"Present", func() error {
			got, err := e.Present(ctx, "a", []string{"1", "absent"})
			if err == nil && !slices.Equal(got, []string{"1"}) {
				return fmt.Errorf("got %v, want the row that is there", got)
			}
			return err
		}},
		{"FindRows", func() error {
			got, err := e.FindRows(ctx, "a", []string{"1", "absent"})
			if err == nil && (len(got) != 1 || got[0].ID != "1") {
				return fmt.Errorf("got %v, want the row that is there", got)
			}
			return err
		}},
		{"ReadWithRows", func() error {
			_, _, err := e.(bundled.RowReader).ReadWithRows(ctx, "a", []string{"1", "absent"})
			return err
		}},
		{"CommitWithRows of a new record", func() error { return commitWithRows(ctx, e, "b", 0, rows) }},
		{"CommitWithRows", func() error { return commitWithRows(ctx, e, "a", record.Fence, rows) }},
		{"Rows", func() error { _, err := e.Rows(ctx, "a"); return err }},
		{"RemoveRows", func() error { return e.RemoveRows(ctx, "a", record.Fence, []string{"1"}) }},
		{"Kinds", func() error { _, err := kinds(ctx); return err }},
		{"Delete", func() error { return e.Delete(ctx, "a", record.Fence) }},

		{"Register", func() error { return e.Register(ctx, "v") }},
		{"CommitLog of a new log", func() error { _, _, err := e.CommitLog(ctx, "l", 0, []byte("1"), entries); return err }},
		{"CommitLog", func() error { _, _, err := e.CommitLog(ctx, "l", log.Fence, []byte("1"), entryAt(end)); return err }},
		{"ReadLog", func() error { _, err := e.ReadLog(ctx, "l", []string{"1"}); return err }},
		{"ReadLog with two IDs", func() error { _, err := e.ReadLog(ctx, "l", []string{"1", "2"}); return err }},
		{"Entries", func() error { _, err := e.Entries(ctx, "l", 0, end); return err }},
		{"EntryPrefixes", func() error {
			_, err := e.(bundled.PrefixReader).EntryPrefixes(ctx, "l", 0, end)
			return err
		}},
		{"Identities", func() error { _, err := e.Identities(ctx, "l", 0, end); return err }},
		{"Views", func() error { _, err := e.Views(ctx); return err }},
		{"MoveMark", func() error {
			_, err := e.MoveMark(ctx, "l", log.Marks[0], backends.Move{Shown: end, Stall: "down", Left: []backends.Left{{Pos: 2}}})
			return err
		}},
		{"Left", func() error { _, err := e.Left(ctx, "l", "v"); return err }},
		{"MoveMark to what was left out", func() error {
			_, err := e.MoveMark(ctx, "l", log.Marks[0], backends.Move{Shown: end, Stall: "down", Done: []int64{2}})
			return err
		}},
		{"MoveMarkWith", func() error {
			_, err := e.MoveMarkWith(ctx, "l", log.Marks[0], backends.Move{Shown: end + 1}, TxView("v", write))
			return err
		}},
		{"ListBehind", func() error { _, _, err := e.ListBehind(ctx, "v", false, ""); return err }},
		{"ListBehind of parked keys", func() error { _, _, err := e.ListBehind(ctx, "v", true, ""); return err }},
		{"ListLogs", func() error { _, _, err := e.ListLogs(ctx, ""); return err }},
		{"LagOf", func() error { _, err := e.LagOf(ctx, "v"); return err }},
		{"Progress", func() error { _, _, err := e.Progress(ctx, "v"); return err }},
		{"CommitLogWith", func() error {
			_, _, err := e.CommitLogWith(hint.With(ctx, hint.Commit{Unread: true}), "l", log.Fence, []byte("1"), entryAt(end+1), TxViews("v", write))
			return err
		}},
		{"CommitLogWith of a new log", func() error {
			_, _, err := e.CommitLogWith(ctx, "n", 0, []byte("1"), entryAt(0), TxViews("v", write))
			return err
		}},
		{"CommitLog of two entries, past a checkpoint", func() error {
			_, _, err := e.CommitLog(ctx, "l", log.Fence, []byte("1"), append(entryAt(end+2), entryAt(end+3)...))
			return err
		}},
		{"RegisterKey", func() error { return e.RegisterKey(ctx, "l", "v") }},
		{"Registering", func() error { _, err := e.Registering(ctx, "v"); return err }},
		{"RepairView", func() error { return e.RepairView(ctx, "l", TxView("v", write)) }},
		{"TrimLog", func() error { _, _, err := e.TrimLog(ctx, "l", 5); return err }},
		{"ExpireLog", func() error {
			_, err := e.(durable.Expirer).ExpireLog(ctx, "l", []durable.StoredEntry{{Pos: 5, ID: "5"}, {Pos: 6, ID: "6", Body: []byte("1")}})
			return err
		}},
		{"ListSummaries", func() error { _, _, err := e.(durable.SummaryLister).ListSummaries(ctx, ""); return err }},
		{"RestoreLog", func() error {
			_, err := e.RestoreLog(ctx, "m", 0, durable.StoredLog{First: 1, Len: end, State: []byte("1"), Marks: []backends.Mark{{View: "v"}}, Found: entries})
			return err
		}},
		{"DeleteLog", func() error { return e.DeleteLog(ctx, "l", log.Fence) }},
		{"Drop", func() error { return e.Drop(ctx, "v") }},
	} {
		var err error
		if record, err = e.Read(ctx, "a"); err == nil {
			log, err = e.ReadLog(ctx, "l", nil)
		}
		if err != nil {
			t.Fatalf("read before %s: %v", operation.name, err)
		}
		for failed := map[string]bool{}; ; {
			// All that has not failed yet does now, to learn what comes next.
			statements.Break(func(statement string) bool { return !failed[statement] })
			err := operation.do()
			next := statements.Failed()
			statements.Mend()
			if next == "" {
				// Whoever deletes a log again finishes that, and is told that the log is not there.
				if err != nil && (operation.name != "DeleteLog" || !errors.Is(err, backends.ErrConflict)) {
					t.Errorf("%s: got %v, though no statement failed", operation.name, err)
				}
				break
			}
			if err == nil || failed[next] {
				t.Fatalf("%s: got %v when this and all later statements failed: %s", operation.name, err, next)
			}
			failed[next], used[next] = true, true
			// And now alone, because a later failure would hide that this one is ignored.
			statements.Break(func(statement string) bool { return statement == next })
			err = operation.do()
			statements.Failed()
			statements.Mend()
			if err == nil {
				t.Errorf("%s ignores that this statement fails: %s", operation.name, next)
				break
			}
		}
	}
	return used
}

func commitWithRows(ctx context.Context, e Whole, key string, fence backends.Fence, rows []durable.StoredRow) error {
	_, err := e.(bundled.RowCommitter[durable.StoredRow]).CommitWithRows(ctx, key, fence, []byte("3"), rows)
	return err
}
