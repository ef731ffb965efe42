package servicetest

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
)

func init() { cases["orphans"] = orphans }

// Law SafeRebuilds: an audit removes a row only if its log has never had the ID. Each key has the
// rows of three requests, and a stray one.
func orphans(s scene) {
	ctx, engine := s.Context(), service.OpenStorage(s.db, "counter").Engine
	d := counter(goferry.Subscription("rows", func(context.Context, entry) error { return nil }))
	d.Messages = nil // Its logs then lack the checkpoint by which other audits recognize a service.
	counters := open(s, d)
	for i := range 6 {
		s.submit(counters, []string{"whole", "expired"}[i%2], "abc"[i/2:i/2+1], add{N: 1}, nil)
	}
	s.submit(counters, "used again", "d", add{N: 1}, nil)
	s.settle(counters)
	expirer, _ := durable.As[durable.Expirer](engine)
	_, err := expirer.ExpireLog(ctx, "expired", []durable.StoredEntry{{ID: "a"}, {Pos: 1, ID: "b"}})
	assert.Must(s, err)

	type logs = *durable.LogStore[string, json.RawMessage, string, json.RawMessage]
	for _, test := range []struct {
		key               string
		ids               time.Duration
		orphaned, removed int
	}{{"whole", 0, 1, 1}, {"expired", 0, 0, 0}, {"gone", 0, 4, 0}, {"gone", time.Hour, 0, 0}, {"used again", time.Hour, 0, 0}} {
		d.Retention = goferry.Retention{Entries: test.ids, IDs: test.ids}
		view, _ := audit.Service(engine, d, "rows", func(context.Context, []entry) (map[string]bool, error) {
			return map[string]bool{"a": true, "b": true, "c": true, "d": true}, nil
		})
		removed := 0
		view = audit.Orphans(durable.NewLogOf[logs](engine), view,
			func(logs, context.Context, string) iter.Seq2[string, error] { return audit.Keys("a", "b", "c", "x") },
			func(_ logs, _ context.Context, _ string, ids []string) error { removed += len(ids); return nil })
		view.RemoveOrphans = true
		found, err := view.Rebuild(ctx, audit.Keys(test.key))
		assert.DeepEqual(s, []any{test.key, found.Orphaned, removed, err != nil}, []any{test.key, test.orphaned, test.removed, test.orphaned > test.removed})
	}
}
