package stuck

import (
	"context"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
)

// Routed reports whether view delivers the commands of a route, or timers.
func Routed(view string) bool {
	return view == envelope.TimersView || strings.HasPrefix(view, envelope.RoutePrefix)
}

// Waiting reports whether key is pending in view only because its timers are not due.
func Waiting(view, key string) bool {
	return view == envelope.TimersView && !envelope.SlotOf(key).IsOpen()
}

// Lag returns the lag of view in engine, without the keys that are [Waiting].
func Lag(ctx context.Context, engine durable.LogEngine, view string) (backends.Lag, error) {
	if view == envelope.TimersView {
		return envelope.TimerLag(durable.NewLogWith(engine, envelope.Codecs()), ctx)
	}
	return engine.LagOf(ctx, view)
}

// All is a special Offset for [Entry.RequestRejection]. It asks to reject every command of the key that fails once
// more, not only those of one entry. It is also valid for the view of messages.
const All = math.MinInt64

// RequestRejection asks the running service to reject the undelivered commands of e, which must block
// a view that is [Routed]. Only the service can append the replies, so the request is stored in the stall of the
// view's checkpoint. RequestRejection does not wait for the service. See also [All].
func (e Entry) RequestRejection(ctx context.Context, view, reason string) error {
	if reason == "" || !utf8.ValidString(reason) || strings.Contains(reason, "\x00") {
		return fmt.Errorf("%w: the reason is empty, has NUL or is not UTF-8", backends.ErrInvalid)
	}

	for {
		log, err := e.Store.Read(ctx, e.Key)
		if err != nil {
			return err
		}

		mark, _ := log.Mark(view)
		stalled := mark.Stall != ""
		move := backends.Move{Shown: mark.Shown, Age: backends.KeepAge}
		switch {
		case stalled && e.Offset == All && (Routed(view) || view == View):
			move.Stall = operator.RejectAll(reason)
		case stalled && e.Offset == mark.Shown && Routed(view):
			move.Stall = operator.Reject(reason)
		default:
			return fmt.Errorf("%w: no route or timer of %s is stuck at offset %d in %q", backends.ErrInvalid, failure.Quote(e.Key), e.Offset, view)
		}

		_, err = e.Store.Move(ctx, e.Key, mark, move)
		if !failure.IsConflict(err) {
			return err
		}
	}
}
