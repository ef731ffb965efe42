package ctl

import (
	"context"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/stuck"
)

// It is not parallel, because the commands share their flags.
func TestCommandsPauseAfterEachChange(t *testing.T) {
	tests := []struct {
		args   []string
		do     func(context.Context, *session) error
		pauses int64
	}{
		{[]string{"unpark", "-all"}, func(ctx context.Context, s *session) error { return s.redrive(ctx, view.unpark, "") }, 3},
		{[]string{"retry", "-all"}, func(ctx context.Context, s *session) error { return s.redrive(ctx, view.retry, "") }, 6},
		{[]string{"reject", "-all"}, reject, 3},
	}
	for _, test := range tests {
		t.Run(test.args[0], func(t *testing.T) {
			var pauses atomic.Int64

			root := app(nil)
			root.Writer = io.Discard
			root.Command(test.args[0]).Action = on(func(ctx context.Context, s *session) error {
				s.Pause = func(context.Context) { pauses.Add(1) }
				return test.do(ctx, s)
			})

			args := append([]string{"ferryctl"}, test.args...)
			assert.Must(t, root.Run(t.Context(), append(args, fileToRepair(t))))
			assert.Equal(t, pauses.Load(), test.pauses)
		})
	}
}

// fileToRepair returns an SQLite file with three parked records and three stalled logs.
func fileToRepair(t *testing.T) string {
	ctx := t.Context()
	path := filepath.Join(t.TempDir(), "store.db")
	db := assert.Value(sqlite.Open(ctx, path, sqlite.Config{}))
	defer db.Close()

	parked, stalled := db.Kind("parked"), db.Kind("stalled")
	assert.Must(t, stalled.Register(ctx, stuck.View))

	pending := durable.StoredRecord{Behind: true, Body: []byte("1")}
	for _, key := range []string{"a", "b", "c"} {
		record := assert.Value(parked.Commit(ctx, key, 0, pending))
		assert.Must(t, parked.Refuse(ctx, key, record.Fence, `{"tries": 1, "cause": "broken"}`, true))

		_, marks, err := stalled.CommitLog(ctx, key, 0, []byte("{}"), []durable.StoredEntry{{ID: "1", Body: []byte("{}")}})
		assert.Must(t, err)
		assert.Must(t, assert.Err(stalled.MoveMark(ctx, key, marks[0], backends.Move{Stall: "broken"})))
	}
	return path
}
