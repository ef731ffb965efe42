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
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/operator"
)

// Routed reports whether view delivers the commands of a route, or timers.
func Routed(view string) bool {
	return view == envelope.TimersView || strings.HasPrefix(view, envelope.RoutePrefix)
}

// Waiting reports whether key is pending in view only because its timers are not due.
func Waiting(view, key string) bool {
	return view == envelope.TimersView && !envelope.SlotOf(key).IsOpen()
}

// Lag is the LagOf of engine without the keys that are [Waiting].
func Lag(ctx context.Context, engine durable.LogEngine, view string) (backends.Lag, error) {
	if view == envelope.TimersView {
		return envelope.TimerLag(durable.NewLogWith(engine, envelope.Codecs()), ctx)
	}
	return engine.LagOf(ctx, view)
}

// All is the offset for every command of a key that fails once more, also in the view of messages.
const All = math.MinInt64

// RequestRejection asks the running service to reject the undelivered commands of e, which must block
// a view that is [Routed]. Only the service can append the replies. It does not wait. See also [All].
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
		move := backends.Move{Shown: mark.Shown, Stall: operator.Reject(reason), Age: backends.KeepAge}
		if e.Offset == All && mark.Stall != "" && (Routed(view) || view == View) {
			move.Stall = operator.RejectAll(reason)
		} else if !Routed(view) || mark.Stall == "" || mark.Shown != e.Offset {
			return fmt.Errorf("%w: no route or timer of %s is stuck at offset %d in %q", backends.ErrInvalid, failure.Quote(e.Key), e.Offset, view)
		}
		if _, err = e.Store.Move(ctx, e.Key, mark, move); !failure.IsConflict(err) {
			return err
		}
	}
}
