package servicetest

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

func init() { cases["view dropped under a service"] = droppedUnderService }

const noLongerRegistered = "is no longer registered"

// registrationWarnings counts the log lines about a view that is no longer registered.
type registrationWarnings struct{ atomic.Int64 }

func (w *registrationWarnings) Write(line []byte) (int, error) {
	w.Add(int64(bytes.Count(line, []byte(noLongerRegistered))))
	return len(line), nil
}

// The result of a commit shows which views are registered, on a new key and on a cached one.
func droppedUnderService(s scene) {
	var warnings registrationWarnings
	d := counter(goferry.Subscription("mail", func(context.Context, entry) error { return nil }))
	d.Logger = slog.New(slog.NewTextHandler(&warnings, nil))

	running := open(s, d)
	for i := range 3 {
		s.submit(running, "k", fmt.Sprint(i), add{N: 1}, nil)
	}
	s.settle(running)
	assert.Must(s, running.Health(s.Context(), time.Hour))
	assert.DeepEqual(s, warnings.Load(), 0)

	assert.Must(s, open(s, counter()).DropView(s.Context(), "mail"))
	s.submit(running, "k", "after the drop", add{N: 1}, nil)

	problems := fmt.Sprint(running.Health(s.Context(), time.Hour))
	assert.DeepEqual(s, strings.Contains(problems, `view "mail" `+noLongerRegistered), true)
	assert.DeepEqual(s, warnings.Load(), 1)
}
