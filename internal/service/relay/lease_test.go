package relay_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/relay"
)

// Law RetentionRepeatsNoDelivery: a command and its reply expire, whether the sweeper or a detour sends
// them. Their entry is old.
func TestLettersExpire(t *testing.T) {
	t.Parallel()
	for _, detour := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			store, leases := durable.NewLogWith(memengine.New(), envelope.Codecs()), make(chan relay.Lease, 2)
			assert.Must(t, store.Register(t.Context(), envelope.MessagesView))
			mail := relay.Messages(func(_ context.Context, letters []relay.Letter) (int, error) {
				leases <- letters[0].Lease
				return 1, nil
			})
			mail.Letters = func(string, envelope.Row) ([]relay.Letter, error) {
				return []relay.Letter{{IfAccepted: make([]envelope.Value, 1)}}, nil
			}
			c := relay.NewCourier(store, mail)
			ctx, stop := context.WithCancel(t.Context())
			defer c.Start(ctx)()
			stored, err := store.Commit(ctx, "a", envelope.Log{}, envelope.Log{}.Append("1", &envelope.Entry{}, envelope.Head{State: "0"}))
			if assert.Must(t, err); detour {
				c.Committed("a", stored)
			} else {
				go relay.New(store, c.View()).Sweeper.Run(ctx)
			}
			both := []relay.Lease{<-leases, <-leases}
			stop()
			early := slices.ContainsFunc(both, relay.Lease.Expired)
			if time.Sleep(relay.LeaseTime + 1); early || !both[0].Expired() || !both[1].Expired() {
				t.Errorf("with detour %v, the leases %v do not last for LeaseTime", detour, both)
			}
		})
	}
}
