package servicetest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/envelope"
	worker "github.com/goferry/goferry/internal/service/retention"
)

// Resume39af6d8d finishes the two handovers that release 0.9 left in db, and reads the lag of its retention.
func Resume39af6d8d(t *testing.T, db goferry.DB) {
	s := scene{T: t, db: db}

	s.finishHandover("offered", operator.Offered)
	s.finishHandover("taken", operator.Taken)

	// No service with a policy is open, so only the stored interval says when the next pass was due.
	all, err := admin.Retentions(s.Context(), db.Kind(worker.Namespace))
	assert.Must(s, err)
	if len(all) != 1 || !all[0].LagKnown || all[0].Age-all[0].Lag != time.Hour {
		s.Errorf("got %+v, want one service whose pass was due an hour after the last", all)
	}
}

// finishHandover checks that the stall of the key "busy" does not count as a failure. Otherwise an operator could
// discard the next entry, and the subscription would get that entry alone.
func (s scene) finishHandover(service, stall string) {
	logs := durable.NewLogWith(s.db.Kind(service), envelope.Codecs())
	checkpoint := func() backends.Mark {
		log, err := logs.Read(s.Context(), "busy")
		assert.DeepEqual(s, err, nil)

		mark, _ := log.Mark("mail")
		return mark
	}

	stored := checkpoint()
	assert.DeepEqual(s, stored.Stall, stall)
	assert.MustErrorIs(s, logs.Discard(s.Context(), "busy", "mail", stored.Shown), backends.ErrInvalid)

	var calls []string
	d := sums(service)
	d.Views = append(d.Views, goferry.BatchSubscription("mail", func(_ context.Context, entries []goferry.Entry[int]) error {
		calls = append(calls, fmt.Sprint(len(entries), " from ", entries[0].Offset))
		assert.DeepEqual(s, checkpoint().Stall, operator.Taken)
		return nil
	}))

	successor := open(s, d)
	s.settle(successor)
	assert.Must(s, successor.Close(s.Context()))

	assert.DeepEqual(s, calls, []string{fmt.Sprint("3 from ", stored.Shown)})
	assert.DeepEqual(s, checkpoint().Stall, "")
}
