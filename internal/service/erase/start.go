package erase

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
)

// StartPrefix begins the key of the log that holds a view's start. The checkpoint name of the view follows it. No key
// of a user should equal such a key.
const StartPrefix = "goferry:start:"

// StartsOf returns the name of the namespace that holds the starts of the views of service. It has one log for each
// view with Since, whose state is the start in Unix microseconds. Package facts keeps its logs there too.
func StartsOf(service string) string {
	sum := sha256.Sum256([]byte(service))
	return fmt.Sprintf("%.48s.starts.%x", service, sum[:4])
}

// RemovesKeys reports whether any build of a service has had Definition.Finished. starts is the namespace that
// [StartsOf] names.
func RemovesKeys(ctx context.Context, starts durable.LogEngine) (bool, error) {
	return facts.Removes(ctx, durable.NewLogWith(starts, envelope.Codecs()))
}

// DropStart removes the start of view from starts, so that a later view of the same name gets its own start. For
// a route it first records the drop, so that the route does not repeat its commands if it is added again.
func DropStart(ctx context.Context, starts durable.LogEngine, view string) error {
	if strings.HasPrefix(view, envelope.RoutePrefix) {
		if err := facts.NoteDrop(ctx, durable.NewLogWith(starts, envelope.Codecs()), view); err != nil {
			return err
		}
	}
	return RemoveStart(ctx, starts, view)
}

// RemoveStart is [DropStart] without the record of a route's drop.
func RemoveStart(ctx context.Context, starts durable.LogEngine, view string) error {
	log, err := starts.ReadLog(ctx, StartPrefix+view, nil)
	if err != nil || log.Fence == 0 {
		return err
	}
	return starts.DeleteLog(ctx, StartPrefix+view, log.Fence)
}
