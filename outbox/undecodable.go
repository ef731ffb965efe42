package outbox

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
)

// undecodableLog warns of stored values that this build cannot decode, as after a rollback past a new field. Neither the
// lag nor a sweeper shows that, because such a key need not be pending.
type undecodableLog struct {
	mu       sync.Mutex
	unlogged int       // guarded by mu; the failed reads since the last warning
	warned   time.Time // guarded by mu
}

// observe gets the error of each read. It does not log the error's text, in which an UnmarshalJSON may quote the value.
func (l *undecodableLog) observe(ctx context.Context, key string, err error) {
	if !errors.Is(err, backends.ErrUndecodable) {
		return
	}

	if failed, due := l.count(); due {
		slog.WarnContext(ctx, "outbox: a record or row cannot be decoded, so inputs of its key fail; deploy a build that can read it",
			"key", key, "failed_reads", failed)
	}
}

// count adds a failed read. If a warning is due, it returns their number since the last one.
func (l *undecodableLog) count() (failed int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.unlogged++
	if time.Since(l.warned) < time.Minute {
		return 0, false
	}

	failed = l.unlogged
	l.unlogged = 0
	l.warned = time.Now()
	return failed, true
}

// loggedRead is the Read of the fold.
func (p *pipeline[S, I, Row]) loggedRead(table Table[Row], ctx context.Context, key string) (Record[S, Row], error) {
	record, err := p.read(table, ctx, key)
	p.undecodable.observe(ctx, key, err)
	return record, err
}

// loggedReadFor is the ReadFor of the fold.
func (p *pipeline[S, I, Row]) loggedReadFor(table Table[Row], ctx context.Context, key string, ids []string) (Record[S, Row], error) {
	record, err := p.readFor(table, ctx, key, ids)
	p.undecodable.observe(ctx, key, err)
	return record, err
}
