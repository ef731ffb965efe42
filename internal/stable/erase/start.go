package erase

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/goferry/goferry/backends/durable"
)

// StartPrefix and the name of a view's checkpoints are the key of its start, which no key of a user should equal.
const StartPrefix = "goferry:start:"

// StartsOf returns the namespace with the starts of the views of service: one log for each view with
// Since, whose state is the start in Unix microseconds.
func StartsOf(service string) string {
	sum := sha256.Sum256([]byte(service))
	return fmt.Sprintf("%.48s.starts.%x", service, sum[:4])
}

// DropStart removes the start of view from that namespace, so that a new view of its name gets its own.
func DropStart(ctx context.Context, starts durable.LogEngine, view string) error {
	log, err := starts.ReadLog(ctx, StartPrefix+view, nil)
	if err != nil || log.Fence == 0 {
		return err
	}
	return starts.DeleteLog(ctx, StartPrefix+view, log.Fence)
}
