package route

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/schedule"
)

// Law RetentionRepeatsNoDelivery: a frozen process neither schedules nor rejects a command that may have
// been applied and forgotten.
func TestAnExpiredLetterIsNotStored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, logs := t.Context(), durable.NewLogWith(memengine.New(), envelope.Codecs())
		r := &Router{Retry: schedule.Once(), Open: func(string) (envelope.Store, *Logs) { return logs, logs }}
		r.Timers()
		defer r.wheel.lanes.Close(ctx)
		letter := relay.Letter{Message: envelope.Message{To: "k"}, ID: "1", Service: "s", Lease: relay.NewLease()}
		time.Sleep(relay.LeaseTime + 1)
		for _, err := range []error{assert.Err(r.wheel.add(ctx, []relay.Letter{letter})), r.reject(ctx, logs, &letter, "no")} {
			if log, _ := logs.Read(ctx, "k"); !errors.Is(err, relay.ErrExpired) || log.Len > 0 {
				t.Errorf("got %v and %d entries, want ErrExpired and none", err, log.Len)
			}
		}
	})
}
