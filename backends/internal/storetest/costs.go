package storetest

import (
	"context"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Cost is what operations add to the Stats of a database.
type Cost struct{ Operations, Transactions uint64 }

// Costs checks what each write adds to the Stats of a database. A write that is missing in want costs
// {1, 1}.
func Costs(t *testing.T, e Whole, stats func() Cost, want map[string]Cost) {
	t.Helper()
	ctx := t.Context()
	var record durable.StoredRecord
	var log durable.StoredLog
	rows := []durable.StoredRow{{ID: "1", Body: []byte{}}}
	next := func() []durable.StoredEntry {
		return []durable.StoredEntry{{Pos: log.Len, ID: fmt.Sprint(log.Len), Body: []byte{}}}
	}
	show := func(context.Context, any) error { return nil }
	for _, tt := range []struct {
		name string
		do   func() error
	}{
		{"create", func() error {
			_, err := e.Commit(ctx, "k", 0, durable.StoredRecord{Behind: true, Body: []byte{}})
			return err
		}},
		{"commit", func() error {
			_, err := e.Commit(ctx, "k", record.Fence, durable.StoredRecord{Behind: true, Body: []byte{}})
			return err
		}},
		{"project", func() error { return e.Settle(ctx, "k", record.Fence, []byte{}, rows) }},
		{"put", func() error { return e.Put(ctx, "k", rows) }},
		{"delete", func() error { return e.Delete(ctx, "k", record.Fence) }},
		{"register a new view", func() error { return e.Register(ctx, "v") }},
		{"register it again", func() error { return e.Register(ctx, "v") }},
		{"create a log", func() error { _, _, err := e.CommitLog(ctx, "l", 0, []byte{}, next()); return err }},
		{"commit to it", func() error { _, _, err := e.CommitLog(ctx, "l", log.Fence, []byte{}, next()); return err }},
		{"move a mark", func() error { _, err := e.MoveMark(ctx, "l", log.Marks[0], backends.Move{Shown: 1}); return err }},
		{"leave an entry out", func() error {
			_, err := e.MoveMark(ctx, "l", log.Marks[0], backends.Move{Shown: 2, Left: []backends.Left{{Pos: 1}}})
			return err
		}},
		{"show it after all", func() error {
			_, err := e.MoveMark(ctx, "l", log.Marks[0], backends.Move{Shown: 2, Done: []int64{1}})
			return err
		}},
		{"commit and show", func() error {
			_, _, err := e.CommitLogWith(ctx, "l", log.Fence, []byte{}, next(), TxViews("v", show))
			return err
		}},
		{"move and show", func() error {
			_, err := e.MoveMarkWith(ctx, "l", log.Marks[0], backends.Move{Shown: log.Len}, TxView("v", show))
			return err
		}},
		{"trim", func() error { _, _, err := e.TrimLog(ctx, "l", 2); return err }},
		{"delete a log", func() error { return e.DeleteLog(ctx, "l", log.Fence) }},
	} {
		var err error
		if record, err = e.Read(ctx, "k"); err == nil {
			log, err = e.ReadLog(ctx, "l", nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		before := stats()
		err = tt.do()
		after := stats()
		cost, ok := want[tt.name]
		if !ok {
			cost = Cost{1, 1}
		}
		if got := (Cost{after.Operations - before.Operations, after.Transactions - before.Transactions}); err != nil || got != cost {
			t.Errorf("%s: got %+v, %v, want %+v", tt.name, got, err, cost)
		}
	}
}
