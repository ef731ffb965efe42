//go:build unix

package apitest_test

import (
	"context"
	"encoding/gob"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// journalWrite is a Swap or, if it has no token, an Insert.
type journalWrite struct {
	Key, Token string
	Body       []byte
	Pending    bool
	Entries    []outbox.Entry[payment]
}

// rowByRow is a table whose writes survive its process in a journal. Its Insert makes one write per row.
type rowByRow struct {
	*paymentTable

	writing sync.Mutex
	journal *gob.Encoder // guarded by writing
}

func (r *rowByRow) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	r.writing.Lock()
	defer r.writing.Unlock()

	next, err := r.paymentTable.Swap(ctx, key, token, body, pending)
	if err != nil {
		return "", err
	}
	return next, r.journal.Encode(journalWrite{Key: key, Token: next, Body: body, Pending: pending})
}

func (r *rowByRow) Insert(ctx context.Context, key string, entries []outbox.Entry[payment]) []error {
	errs := make([]error, len(entries))
	for i := range entries {
		r.writing.Lock()
		errs[i] = r.journal.Encode(journalWrite{Key: key, Entries: entries[i : i+1]})
		r.paymentTable.Insert(ctx, key, entries[i:i+1])
		r.writing.Unlock()

		runtime.Gosched() // Most kills then find a writer between two rows.
	}
	return errs
}

// replayJournal applies a journal to table, which nothing else uses meanwhile. A kill may have torn the last write.
func replayJournal(t *testing.T, path string, table *paymentTable) {
	file, err := os.Open(path)
	assert.Must(t, err)
	defer file.Close()

	journal := gob.NewDecoder(file)
	for {
		var w journalWrite
		if journal.Decode(&w) != nil {
			return
		}

		table.Insert(t.Context(), w.Key, w.Entries)
		if w.Token != "" {
			table.records[w.Key] = paymentRecord{w.Body, w.Token, w.Pending}
		}
	}
}

func TestATableThatInsertsRowByRowSurvivesKills(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills processes")
	}

	open := func(*testing.T) *paymentTable { return design{}.open() }
	kit := sim.ForOutbox(open, outbox.Config{}, atOneTime)
	kit.VirtualTime, kit.Histories = true, 1

	const variable = "GOFERRY_SIM_JOURNAL"
	if path := os.Getenv(variable); path != "" {
		file, err := os.Create(path)
		assert.Must(t, err)
		t.Fatal(kit.WriteForever(&rowByRow{paymentTable: open(t), journal: gob.NewEncoder(file)}))
	}

	kit.Child.Start = func(_ *testing.T, dir string) *exec.Cmd {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"="+filepath.Join(dir, "journal"))
		return cmd
	}

	// Each child has keys of its own, so only this table needs the writes of the earlier ones.
	survivor := open(t)
	kit.Child.Open = func(t *testing.T, dir string) outbox.Table[payment] {
		replayJournal(t, filepath.Join(dir, "journal"), survivor)
		return survivor
	}

	kit.Test(t)
}
