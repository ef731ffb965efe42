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
	"github.com/goferry/goferry/internal/store/bundled"
)

// cleanupCase is a log, calls that expire or delete it concurrently, and what they must leave.
type cleanupCase struct {
	name   string
	length int64
	move   backends.Move // of the view "v"
	calls  []cleanupCall
	// wantResults has the allowed results of the calls. wantLog is the text of describeExpired, with KEY for the key.
	wantResults []string
	wantLog     string
}

// cleanupCall returns "ok", "conflict", or the view that lacks an entry.
type cleanupCall func(ctx context.Context, e durable.Expirer, key string, fence backends.Fence) string

// cleanupCases returns a case for each outcome of ExpireLog and DeleteLog.
func cleanupCases() []cleanupCase {
	const untouched = "from 0: e0 e1 e2 e3"
	all := backends.Move{Shown: 4}
	skipping := backends.Move{Shown: 4, Left: []backends.Left{{Pos: 1}}}

	return []cleanupCase{
		{"stamped", 4, all, []cleanupCall{expiring("e0=", "e1=KEY", "e2=KEY.")}, []string{"ok"}, "from 3: e1=KEY e2=KEY. e3"},
		{"forgotten", 4, all, []cleanupCall{expiring("e0=", "e1=")}, []string{"ok"}, "from 2: e2 e3"},
		{"behind", 4, backends.Move{Shown: 1}, []cleanupCall{expiring("e0=", "e1=")}, []string{"v"}, untouched},
		{"skipped", 4, skipping, []cleanupCall{expiring("e0=", "e1=")}, []string{"v"}, untouched},
		{"another log", 4, all, []cleanupCall{expiring("e0=", "e1=KEY", "other=")}, []string{"conflict"}, untouched},
		{"the last entry", 4, all, []cleanupCall{expiring("e0=", "e1=", "e2=", "e3=")}, []string{"conflict"}, untouched},
		{
			"expired twice", 4, all, []cleanupCall{expiring("e0=KEY", "e1=KEY"), expiring("e0=", "e1=", "e2=")},
			[]string{"ok ok", "conflict ok"}, "from 3: e3",
		},
		{"deleted", 4, skipping, []cleanupCall{deleting(0)}, []string{"ok"}, "from 0:"},
		{"deleted twice", 4, all, []cleanupCall{deleting(0), deleting(0)}, []string{"ok conflict", "conflict ok"}, "from 0:"},
		{"changed", 4, all, []cleanupCall{deleting(1 << 40)}, []string{"conflict"}, untouched},
		{
			"expired and deleted", 4, all, []cleanupCall{expiring("e0=", "e1=KEY"), deleting(0)},
			[]string{"ok ok", "conflict ok"}, "from 0:",
		},
		{"the longest short log", bundled.ShortLog, skipping, []cleanupCall{deleting(0)}, []string{"ok"}, "from 0:"},
		{"a long log", bundled.ShortLog + 1, skipping, []cleanupCall{deleting(0)}, []string{"ok"}, "from 0:"},
	}
}

// expiring returns a call that expires the first entries of a log. Each is given as ID=body, where KEY stands for the key.
func expiring(entries ...string) cleanupCall {
	return func(ctx context.Context, e durable.Expirer, key string, _ backends.Fence) string {
		var page []durable.StoredEntry
		for pos, entry := range entries {
			id, body, _ := strings.Cut(strings.ReplaceAll(entry, "KEY", key), "=")
			page = append(page, durable.StoredEntry{Pos: int64(pos), ID: id, Body: []byte(body)})
		}

		lacking, err := e.ExpireLog(ctx, key, page)
		if lacking != "" {
			return lacking
		}
		return outcomeOf(err)
	}
}

// deleting returns a call that deletes a log. The bits of flip make its fence wrong.
func deleting(flip backends.Fence) cleanupCall {
	return func(ctx context.Context, e durable.Expirer, key string, fence backends.Fence) string {
		return outcomeOf(e.DeleteLog(ctx, key, fence^flip))
	}
}

func outcomeOf(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, backends.ErrConflict):
		return "conflict"
	}
	return err.Error()
}

// ExpiresTogether checks that the concurrent cleanups of an empty engine affect only their own logs, and
// that each gets its own result. Afterwards only the logs that were not deleted remain, and it returns their number.
func ExpiresTogether(t *testing.T, e durable.Expirer) (remaining int) {
	const copies = 8
	if err := e.Register(t.Context(), "v"); err != nil {
		t.Fatal(err)
	}

	var prepared, finished sync.WaitGroup
	start := make(chan struct{})
	for _, c := range cleanupCases() {
		for i := range copies {
			prepared.Add(1)
			finished.Go(func() {
				key := fmt.Sprint(c.name, " ", i)
				fence := c.prepare(t, e, key, i%2 == 0)
				prepared.Done()
				<-start
				c.run(t, e, key, fence)
			})
		}

		if c.wantLog != "from 0:" {
			remaining += copies
		}
	}

	prepared.Wait()
	close(start)
	finished.Wait()
	return remaining
}

// prepare stores the log of c, in one commit or with the first entry in a commit of its own, and returns its fence.
func (c cleanupCase) prepare(t *testing.T, e durable.Expirer, key string, oneCommit bool) (fence backends.Fence) {
	commits := [][]durable.StoredEntry{storedEntries(0, c.length)}
	if !oneCommit {
		commits = [][]durable.StoredEntry{storedEntries(0, 1), storedEntries(1, 2), storedEntries(2, c.length)}
	}

	var marks []backends.Mark
	for _, added := range commits {
		var err error
		if fence, marks, err = e.CommitLog(t.Context(), key, fence, []byte("state"), added); err != nil {
			t.Errorf("%s: %v", key, err)
			return 0
		}
	}

	if _, err := e.MoveMark(t.Context(), key, marks[0], c.move); err != nil {
		t.Errorf("%s: %v", key, err)
	}
	return fence
}

// run makes the calls of c concurrently, and checks their results and the log.
func (c cleanupCase) run(t *testing.T, e durable.Expirer, key string, fence backends.Fence) {
	results := make([]string, len(c.calls))
	var calls sync.WaitGroup
	for i, call := range c.calls {
		calls.Go(func() { results[i] = call(t.Context(), e, key, fence) })
	}
	calls.Wait()

	if got := strings.Join(results, " "); !slices.Contains(c.wantResults, got) {
		t.Errorf("%s: got the results %q, want one of %q", key, got, c.wantResults)
	}

	got, err := describeExpired(t.Context(), e, key)
	if want := strings.ReplaceAll(c.wantLog, "KEY", key); got != want || err != nil {
		t.Errorf("%s: got the log %q, %v, want %q", key, got, err, want)
	}
}

// describeExpired returns the first offset of a log and its IDs, with the bodies of the trimmed entries. It fails if the
// log has lost its state.
func describeExpired(ctx context.Context, e durable.Expirer, key string) (string, error) {
	log, err := e.ReadLog(ctx, key, nil)
	if err != nil {
		return "", err
	}
	if log.Len > 0 && string(log.State) != "state" {
		return "", fmt.Errorf("the state is %q", log.State)
	}

	page, err := e.Identities(ctx, key, 0, 1000)
	text := fmt.Sprintf("from %d:", log.First)
	for _, entry := range page {
		text += " " + entry.ID
		if entry.Trimmed {
			text += "=" + string(entry.Body)
		}
	}
	return text, err
}
