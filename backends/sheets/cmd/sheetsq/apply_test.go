package main

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// applyPairs imports the keys k0, k1 and so on, in batches of two. A file would need megabytes for as many batches.
func (s shop) applyPairs(batches int) error {
	p := plan{changed: 2 * batches, batches: make([][]sheets.Transaction, batches)}
	for i := range p.changed {
		key := fmt.Sprint("k", i)
		task := sheets.Insert(key+"/1", "Items", "id", sheets.Row{"id": key, versionHeader: 1})
		p.batches[i/2] = append(p.batches[i/2], sheets.Transaction{ID: key, Tasks: []sheets.Task{task}})
	}

	queue := sheets.Open(assert.Value(s.Service(s.t.Context())), s.id, sheets.Config{})
	defer queue.Close(s.t.Context())
	command := &session{Command: &cli.Command{Writer: io.Discard, ErrWriter: io.Discard}, queue: queue}
	return command.applyPlan(s.t.Context(), p)
}

func (s shop) pendingRows() (n int) {
	const statusColumn = 4
	for _, row := range s.Rows(s.id, strings.Trim(queueSheet, "'")) {
		if len(row) > statusColumn && row[statusColumn] == "pending" {
			n++
		}
	}
	return n
}

// Each read and commit takes time for every waiting row, so their number must not grow with the file.
func TestAnImportLeavesOneBatchWaitingAtMost(t *testing.T) {
	inShop(t, func(s shop) {
		most := 0
		s.SetFaults(func(sheetstest.Call) sheetstest.Fault {
			return sheetstest.Fault{Before: func() { most = max(most, s.pendingRows()) }}
		})
		s.ResetStats()

		assert.Must(s.t, s.applyPairs(10))
		assert.Equal(s.t, most, 2)
		assert.Equal(s.t, s.Stats()[sheetstest.OpBatchUpdate].Calls, 20)
		s.want(0, "0 pending, 0 processing, 20 done, 0 failed", "status")
	})
}

func TestAnImportThatStopsBetweenBatchesIsFinishedByTheNext(t *testing.T) {
	inShop(t, func(s shop) {
		s.SetFaults(func(c sheetstest.Call) (f sheetstest.Fault) {
			if bytes.Contains(c.Body, []byte("k2/1")) {
				f.Kind = sheetstest.Forbidden
			}
			return f
		})
		const want = "2 of 4 rows are written or in the queue; repeat the import"
		if err := s.applyPairs(2); err == nil || !strings.Contains(err.Error(), want) {
			s.t.Errorf("got %v, want %q", err, want)
		}

		s.SetFaults(nil)
		s.wantImport(0, "2 rows written, 2 unchanged, 0 not written", "id\nk0\nk1\nk2\nk3\n")
	})
}
