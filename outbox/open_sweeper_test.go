package outbox_test

import (
	"log/slog"
	"math"
	syncatomic "sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestSweepEverySetsThePaceOfListings(t *testing.T) {
	t.Parallel()
	for every, want := range map[time.Duration]struct{ least, most int64 }{
		0:                {50, 76},
		time.Nanosecond:  {1200, 1201},
		10 * time.Second: {5, 8},
		math.MaxInt64:    {1, 1},
	} {
		assert.RunInBubble(t, every.String(), func(t *testing.T) {
			var listings syncatomic.Int64
			count := func() error {
				listings.Add(1)
				return nil
			}
			newLedger(t, unreadable{newTable(), noFault, count}, outbox.Config{}).open(outbox.Options{SweepEvery: every})

			time.Sleep(time.Minute)
			if n := listings.Load(); n < want.least || n > want.most {
				t.Errorf("got %d listings in a minute, want %d to %d", n, want.least, want.most)
			}
		})
	}
}

func TestANegativeSweepEveryIsAnError(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{})
		_, err := outbox.Open(l.write, l.table, keyK, outbox.Options{SweepEvery: -1})

		assert.ErrorContains(t, err, "SweepEvery is negative")
	})
}

func TestARareSweeperStillWarnsAndRepairs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table, log := newTable(), &logLines{}
		recovery := time.Now().Add(3 * time.Hour)
		table.rowFault = func(Entry) error { return errorIf(time.Now().Before(recovery)) }

		l := newLedger(t, table, outbox.Config{})
		l.mustCall(payIn)
		o := l.open(outbox.Options{SweepEvery: 2 * time.Hour, Logger: slog.New(slog.NewTextHandler(log, nil))})

		log.wantAfter(t, 5*time.Hour, 1, "the rows of a key keep failing")
		assert.Equal(t, l.record().Pending(), false)
		assert.NoError(t, o.Live())
	})
}
