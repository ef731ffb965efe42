package sheetstore

import (
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/schedule"
)

// The pause after a step of an expiry is a multiple of its duration, because a fixed one would not suit every quota. At the
// default quota, a writer that a removal has overtaken needs most of maxPause to find its rows again and to repeat its batch.
const (
	pauseFactor = 10
	maxPause    = 30 * time.Second
)

// expiryPause separates the steps of expiries, so that a writer is normally delayed by at most one. The zero value is usable.
type expiryPause struct {
	mu  sync.Mutex
	end time.Time // guarded by mu
}

// begin starts the pause after a step that has just ended.
func (p *expiryPause) begin(stepStarted time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()

	end := time.Now().Add(min(pauseFactor*time.Since(stepStarted), maxPause))
	if end.After(p.end) {
		p.end = end
	}
}

func (p *expiryPause) remaining() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.end)
}

// writeAfterPause is [DB.write] for a step of an expiry.
func (db *DB) writeAfterPause(ctx context.Context, table string, needs sheets.Selection, plan func(snapshot) ([]change, error)) error {
	if err := schedule.Sleep(ctx, db.pause.remaining()); err != nil {
		return batchFailure(err, false)
	}

	defer db.pause.begin(time.Now())
	return db.write(ctx, table, needs, plan)
}
