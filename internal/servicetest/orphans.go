package servicetest

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/durable"
)

func init() { cases["orphans"] = orphans }

// L65: an audit removes a row only if its log has never had the ID. Each key has the rows of three
// requests, and a stray one.
func orphans(s scene) {
	if s.store.Virtual {
		s.Skip("Memory has no Kind")
	}
	ctx, engine := s.Context(), s.db.Kind("counter")
	d := counter(goferry.Subscription("rows", func(context.Context, entry) error { return nil }))
	service := open(s, d)
	for _, id := range []string{"a", "b", "c"} {
		for _, key := range []string{"whole", "trimmed", "first forgotten", "second forgotten"} {
			s.submit(service, key, id, add{N: 1}, nil)
		}
	}
	s.submit(service, "used again", "d", add{N: 1}, nil)
	s.settle(service)
	expirer, _ := durable.As[durable.Expirer](engine)
	for key, bodies := range map[string][2]string{"first forgotten": {"", "time"}, "second forgotten": {"time", ""}} {
		_, err := expirer.ExpireLog(ctx, key, []durable.StoredEntry{{ID: "a", Body: []byte(bodies[0])}, {Pos: 1, ID: "b", Body: []byte(bodies[1])}})
		s.wantErr(err, nil)
	}
	_, err := service.Trim(ctx, "trimmed", goferry.End)
	s.wantErr(err, nil)

	type logs = *durable.LogStore[string, json.RawMessage, string, json.RawMessage]
	viewOf := func(engine durable.LogEngine, retention goferry.Retention) audit.View[string, string] {
		d.Retention = retention
		view, _ := audit.Service(engine, d, "rows", func(context.Context, []entry) (map[string]bool, error) {
			return map[string]bool{"a": true, "b": true, "c": true, "d": true}, nil
		})
		return view
	}
	plain := viewOf(engine, goferry.Retention{})
	for _, test := range []struct {
		key               string
		view              audit.View[string, string]
		orphaned, removed int
	}{
		{"whole", plain, 1, 1},
		{"trimmed", plain, 1, 1},
		{"first forgotten", plain, 0, 0},
		{"second forgotten", plain, 0, 0},
		{"first forgotten", audit.View[string, string]{Compare: plain.Compare}, 0, 0},
		{"first forgotten", viewOf(struct{ durable.LogEngine }{engine}, goferry.Retention{}), 0, 0},
		{"gone", plain, 4, 0},
		{"gone", viewOf(engine, goferry.Retention{Entries: time.Hour, IDs: time.Hour}), 0, 0},
		{"used again", viewOf(engine, goferry.Retention{Entries: time.Hour, IDs: time.Hour}), 0, 0},
	} {
		var removed []string
		view := audit.Orphans(durable.NewLogOf[logs](engine), test.view,
			func(logs, context.Context, string) iter.Seq2[string, error] {
				return audit.Keys("a", "b", "c", "stray")
			},
			func(_ logs, _ context.Context, _ string, ids []string) error {
				removed = append(removed, ids...)
				return nil
			})
		view.RemoveOrphans = true
		found, err := view.Rebuild(ctx, audit.Keys(test.key))
		equal(s, []any{test.key, found.Orphaned, len(removed), err != nil}, []any{test.key, test.orphaned, test.removed, test.orphaned > test.removed})
	}
}
