package route

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/relay"
)

func TestAddCountsTheTimersBeforeTheFirstThatFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, logs := t.Context(), durable.NewLogWith(memengine.New(), envelope.Codecs())
		r := &Router{Open: func(string) (envelope.Store, *Logs) { return logs, logs }}
		r.Timers()
		defer r.wheel.lanes.Close(ctx)

		expired := relay.NewLease()
		time.Sleep(relay.LeaseTime + 1)
		slot := envelope.Message{To: "slot"}
		letters := []relay.Letter{{Message: slot, ID: "1"}, {Message: slot, ID: "2"}, {Message: slot, ID: "3", Lease: expired}}

		added, err := r.wheel.add(ctx, letters[:2])
		assert.Equal(t, added, 2)
		assert.NoError(t, err)

		added, err = r.wheel.add(ctx, letters)
		assert.Equal(t, added, 2)
		assert.ErrorIs(t, err, relay.ErrExpired)
	})
}
