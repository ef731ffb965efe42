package erase

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/facts"
)

// StartPrefix and the name of a view's checkpoints are the key of its start, which no key of a user should equal.
const StartPrefix = "goferry:start:"

// StartsOf returns the namespace with the starts of the views of service: one log for each view with
// Since, whose state is the start in Unix microseconds. It also has those of package facts.
func StartsOf(service string) string {
	sum := sha256.Sum256([]byte(service))
	return fmt.Sprintf("%.48s.starts.%x", service, sum[:4])
}

// RemovesKeys reports whether the service with that namespace has ever had Definition.Finished.
func RemovesKeys(ctx context.Context, starts durable.LogEngine) (bool, error) {
	return facts.Removes(ctx, durable.NewLogWith(starts, envelope.Codecs()))
}

// DropStart removes the start of view from that namespace, so that a new view of its name gets its own. For
// a route it first records the drop, so that the route does not repeat its commands if it returns.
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
