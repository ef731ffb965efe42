// Package paniclog logs the panics that fail no batch and no visit, and so appear in no other line.
package paniclog

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/base/logkey"
	"github.com/goferry/goferry/internal/base/stack"
)

// A bug may panic for every input. The limit is by place, so that one bug does not hide another.
const (
	period    = time.Minute
	maxPlaces = 20
)

// Log logs each place of a panic once in a minute, and at most 20 places. It is safe for concurrent use.
type Log struct {
	logger *slog.Logger

	mu          sync.Mutex
	periodStart time.Time // guarded by mu
	logged      []string  // guarded by mu; the places of this period
	omitted     int       // guarded by mu; the panics since the last line
}

// New returns a Log that writes to logger.
func New(logger *slog.Logger) *Log { return &Log{logger: logger} }

// Warn logs the place of the panic behind err, and does nothing if there is none. The attribute "omitted" has the number
// of panics that were not logged since the last line. An empty key is not logged.
//
// It does not log err, because the value of the panic may quote an input.
func (l *Log) Warn(ctx context.Context, message, key string, err error) {
	place := stack.PlaceOfPanic(err)
	if place == "" {
		return
	}

	omitted, due := l.count(place)
	if !due {
		return
	}

	var attrs []slog.Attr
	if key != "" {
		attrs = append(attrs, logkey.Attr(key))
	}
	attrs = append(attrs, stack.AttrOfPlace(place))
	if omitted > 0 {
		attrs = append(attrs, slog.Int("omitted", omitted))
	}

	defer func() { _ = recover() }() // The handler is user code, and logging must not change what callers get.
	l.logger.LogAttrs(ctx, slog.LevelWarn, message, attrs...)
}

// count adds a panic, and reports whether to log it.
func (l *Log) count(place string) (omitted int, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if time.Since(l.periodStart) >= period {
		l.periodStart = time.Now()
		l.logged = nil
	}

	if len(l.logged) == maxPlaces || slices.Contains(l.logged, place) {
		l.omitted++
		return 0, false
	}

	l.logged = append(l.logged, place)

	omitted = l.omitted
	l.omitted = 0
	return omitted, true
}
