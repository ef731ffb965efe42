package tablecheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
)

// A request that a table may fail can cost its client the connection. Many checks take any error for a rejection, so a client
// that has given up would pass them, and one that is still reconnecting would fail the others. So each such error is followed by
// a wait for the table's recovery.

const causeFatalCancel = "a client that closes its connection when a context ends, and opens no other"

var errGivenUp = errors.New("the table has failed for other keys ever since")

// recovery sends ordinary inputs to a key of its own.
type recovery[Row any] struct {
	table outbox.Table[Row]
	write outbox.Pipeline[[]string, string, Row]
	key   string
	input func(key string, n int) string
	used  int // The number of inputs.
	// commit sends an input through the sixth request. It is nil until that is known to work.
	commit func(ctx context.Context, key, id string) error
}

// await returns when the table works again after a rejection. Its error continues a sentence that names the rejection.
func (r *recovery[Row]) await(ctx context.Context) error {
	return r.awaitOr(ctx, kit.CauseFatalRequest)
}

// awaitOr is await with another likely cause.
func (r *recovery[Row]) awaitOr(ctx context.Context, cause string) error {
	// A client may have a connection for each kind of request, so a read does not suffice.
	id := r.nextID()
	err := insist(ctx, func(ctx context.Context) error { return r.submit(ctx, id) })
	if err == nil && r.commit != nil {
		err = insist(ctx, func(ctx context.Context) error { return r.commit(ctx, r.key, r.nextID()) })
	}

	if err != nil {
		return fmt.Errorf("%w: %w.\nLikely cause: %s", errGivenUp, err, cause)
	}
	return nil
}

func (r *recovery[Row]) nextID() string {
	r.used++
	return r.input(r.key, r.used-1)
}

func (r *recovery[Row]) submit(ctx context.Context, id string) error {
	outcomes, err := withoutRetries(r.write).Provide(r.table).Call(ctx, r.key, []string{id})
	if err != nil {
		return err
	}
	return outcomes[0].Err
}

// repeatAfterCancel makes a request again whose context had ended, until it succeeds.
func repeatAfterCancel(ctx context.Context, name string, request func(context.Context) error) error {
	if err := insist(ctx, request); err != nil {
		return fmt.Errorf("%s has failed ever since a call whose context had ended: %w.\nLikely cause: %s", name, err, causeFatalCancel)
	}
	return nil
}

func insist(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, kit.Patience) // A client may wait for a connection that never comes.
	defer cancel()

	return kit.Insist(ctx, func() error { return request(ctx) })
}
