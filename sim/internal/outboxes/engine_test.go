package outboxes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
)

var _ bundled.RoundEngine[durable.StoredRow] = engine{}

// engine is the world as a process with a cache sees it. The fence of the record is its version.
type engine struct {
	durable.Engine // The scenarios call no other method.
	process        *process
}

func (e engine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	body, _, err := e.process.Get(ctx, key)
	if err != nil || len(body) == 0 {
		return durable.StoredRecord{}, err
	}

	r := e.process.world.decode(string(body))
	return durable.StoredRecord{Fence: backends.Fence(r.Version), Behind: len(r.Outbox) > 0, Body: body}, nil
}

func (e engine) FindRows(ctx context.Context, key string, ids []string) (rows []durable.StoredRow, err error) {
	found, err := e.process.Find(ctx, key, ids)
	for id, row := range found {
		rows = append(rows, durable.StoredRow{ID: id, Body: fmt.Appendf(nil, "%q", row)})
	}
	return rows, err
}

func (e engine) Commit(_ context.Context, _ string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	next.Fence = fence + 1
	return next, e.write("commit "+string(next.Body), fence, nil, func(w *world) { w.store(string(next.Body), true) })
}

func (e engine) Settle(_ context.Context, _ string, fence backends.Fence, _ []byte, rows []durable.StoredRow) error {
	return e.write(fmt.Sprint("settle ", fence), fence, nil, func(w *world) {
		w.storeWithRows(fmt.Appendf(nil, `{"version":%d,"state":%q}`, fence+1, w.record.State), rows)
	})
}

func (e engine) CommitWithRows(_ context.Context, _ string, fence backends.Fence, body []byte, rows []durable.StoredRow) (backends.Fence, error) {
	return fence + 1, e.write("write through "+string(body), fence, nil, func(w *world) { w.storeWithRows(body, rows) })
}

func (e engine) CommitUnread(_ context.Context, _ string, fence backends.Fence, body []byte, rows []durable.StoredRow) (backends.Fence, error) {
	e.process.world.guessed = true
	return fence + 1, e.write("guess "+string(body), fence, rows, func(w *world) { w.storeWithRows(body, rows) })
}

// Traits claims rounds, without which a store has no cache.
func (engine) Traits() bundled.Traits { return bundled.Traits{HasRounds: true} }

func (engine) JoinRound(context.Context, string, []string, bool, time.Duration) bundled.Place[durable.StoredRow] {
	return nil
}

// write sends a request that calls apply if the record has this fence, and the table has none of absent.
func (e engine) write(request string, fence backends.Fence, absent []durable.StoredRow, apply func(*world)) error {
	p, w := e.process, e.process.world
	exists := func(row durable.StoredRow) bool { return w.rows[row.ID] != "" }

	_, err := p.send(request, func() (string, error) {
		if backends.Fence(w.record.Version) != fence || slices.ContainsFunc(absent, exists) {
			return "", &backends.Error{Class: backends.ErrConflict}
		}
		apply(w)
		return "", nil
	})

	// Unlike a table, an engine can say that it has written nothing.
	if errors.Is(err, errFault) && p.fault == refused {
		p.observed += string(refused)
		return &backends.Error{Class: backends.ErrRefused}
	}
	return err
}

func (w *world) storeWithRows(body []byte, rows []durable.StoredRow) {
	for _, stored := range rows {
		var row string
		assert.PanicOn(json.Unmarshal(stored.Body, &row))
		w.rows[stored.ID] = row
	}
	w.store(string(body), false)
}
