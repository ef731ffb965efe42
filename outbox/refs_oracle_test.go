package outbox_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// refusingID returns a findFault for a table in which no row can have id.
func refusingID(id string) func([]string) error {
	return func(ids []string) error {
		if slices.Contains(ids, id) {
			return backends.ErrInvalid
		}
		return nil
	}
}

// commitAtOnce is the commit of outbox.Atomic. Unlike that of a [txTable], it is safe for concurrent use.
func (t *table) commitAtOnce(ctx context.Context, key, token string, body []byte, entries []Entry) (string, error) {
	return etag(body), t.request(ctx, func() error {
		hasRow := func(entry Entry) bool { return t.rows[[2]string{key, entry.ID}] != Receipt{} }
		if etag(t.records[key]) != token || slices.ContainsFunc(entries, hasRow) {
			return backends.ErrConflict
		}

		t.records[key], t.pending[key] = body, false
		for _, entry := range entries {
			t.rows[[2]string{key, entry.ID}] = entry.Row
		}
		return nil
	})
}

// slowFind is a table whose Find often takes so long that other processes commit between a Get and its Find.
type slowFind struct{ *table }

func (s slowFind) Find(ctx context.Context, key string, ids []string) (map[string]Receipt, error) {
	time.Sleep(time.Duration(len(ids)%4*4) * s.latency)
	return s.table.Find(ctx, key, ids)
}

func TestRefsGiveTheAnswersOfASerialExecution(t *testing.T) {
	t.Parallel()

	slowTable := func() slowFind {
		table := newTable()
		table.latency, table.findFault = time.Millisecond, refusingID("?")
		return slowFind{table}
	}
	plain, atomic := slowTable(), slowTable()

	for name, suite := range map[string]outboxtest.Refs{
		"in memory": {Table: outbox.InMemory[Receipt]()},
		"plain":     {Table: plain, BadID: "?"},
		"atomic":    {Table: outbox.Atomic(atomic, atomic.commitAtOnce), BadID: "?", HasCache: true},
	} {
		t.Run(name, func(t *testing.T) {
			suite.Rounds = 30
			assert.InBubble(t, suite.Test)
		})
	}
}
