package outbox_test

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	syncatomic "sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/quotatest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// meteredTable serves 60 requests a second, each in about 10 ms. Its refusals are plain errors, without a RetryAfter.
type meteredTable struct {
	own  *table
	gate *quotatest.Gate
}

func (m meteredTable) send(ctx context.Context, apply func() error) error {
	if err := schedule.Sleep(ctx, 5*time.Millisecond+rand.N(2500*time.Microsecond)); err != nil {
		return err
	}
	defer time.Sleep(5 * time.Millisecond)

	if m.gate.Admit() != nil {
		return errThrottled
	}
	return apply()
}

func (m meteredTable) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	err = m.send(ctx, func() (err error) {
		body, token, err = m.own.Get(ctx, key)
		return err
	})
	return body, token, err
}

func (m meteredTable) Find(ctx context.Context, key string, ids []string) (found map[string]Receipt, err error) {
	err = m.send(ctx, func() (err error) {
		found, err = m.own.Find(ctx, key, ids)
		return err
	})
	return found, err
}

func (m meteredTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	err = m.send(ctx, func() (err error) {
		next, err = m.own.Swap(ctx, key, token, body, pending)
		return err
	})
	return next, err
}

func (m meteredTable) Insert(ctx context.Context, key string, entries []Entry) []error {
	err := m.send(ctx, func() error { return errors.Join(m.own.Insert(ctx, key, entries)...) })
	return slices.Repeat([]error{err}, len(entries))
}

func (m meteredTable) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	if err := m.send(ctx, func() error { return nil }); err != nil {
		return func(yield func(string, error) bool) { yield("", err) }
	}
	return m.own.PendingKeys(ctx)
}

// commit is for outbox.Atomic. Without the cache, a current token implies that the IDs are new.
func (m meteredTable) commit(ctx context.Context, key, token string, body []byte, entries []Entry) (next string, err error) {
	err = m.send(ctx, func() (err error) {
		if next, err = m.own.Swap(ctx, key, token, body, false); err != nil {
			return err
		}
		return errors.Join(m.own.Insert(context.WithoutCancel(ctx), key, entries)...)
	})
	return next, err
}

// clients submit payments of one cent, each to the key in its Call.
type clients struct {
	t      *testing.T
	outbox openLedger
	ids    syncatomic.Int64

	mu              sync.Mutex
	acknowledged    []Receipt // guarded by mu
	counted, failed int       // guarded by mu
}

func keyInCall(p Payment) string { return strconv.Itoa(p.Call) }

// pay makes up to so many calls with one payment.
func (c *clients) pay(key int, deadline time.Duration, calls int, counts bool) {
	payment := Payment{ID: strconv.FormatInt(c.ids.Add(1), 10), Cents: 1, Call: key}

	outcome, err := Outcome{}, errThrottled
	for ; calls > 0 && err != nil; calls-- {
		ctx, cancel := context.WithTimeout(c.t.Context(), deadline)
		outcome, err = c.outbox.Submit(ctx, payment)
		cancel()
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if err == nil {
		assert.Equal(c.t, outcome.Result.Row.Payment, payment)
		c.acknowledged = append(c.acknowledged, outcome.Result.Row)
	}
	if counts {
		c.counted++
		if err != nil {
			c.failed++
		}
	}
}

// arrive starts calls at irregular moments, which are the same in each run, and waits for them.
func arrive(perSecond, seconds int, call func(at time.Duration)) {
	random := rand.New(rand.NewPCG(1, 2))

	var calls sync.WaitGroup
	for range perSecond * seconds {
		at := time.Duration(random.Float64() * float64(seconds) * float64(time.Second))
		calls.Go(func() {
			time.Sleep(at)
			call(at)
		})
	}
	calls.Wait()
}

// steadily submits for 30 s, to 5,000 keys.
func steadily(perSecond int) func(*clients) {
	return func(c *clients) {
		arrive(perSecond, 30, func(time.Duration) { c.pay(rand.N(5000), 5*time.Second, 1, true) })
	}
}

// afterABurst has 300 further payments at once, and counts those that arrive 20 to 60 s later. All clients try three times.
func afterABurst(perSecond int) func(*clients) {
	return func(c *clients) {
		var burst sync.WaitGroup
		defer burst.Wait()

		for key := range 300 {
			burst.Go(func() {
				time.Sleep(5 * time.Second)
				c.pay(key, 5*time.Second, 3, false)
			})
		}
		arrive(perSecond, 65, func(at time.Duration) { c.pay(rand.N(5000), 5*time.Second, 3, at > 25*time.Second) })
	}
}

func jobOf(keys int) func(*clients) {
	return func(c *clients) {
		var job sync.WaitGroup
		for key := range keys {
			job.Go(func() { c.pay(key, time.Hour, 1, true) })
		}
		job.Wait()
	}
}

// throttledScene is a load on an outbox with the default settings.
type throttledScene struct {
	burst     float64 // The size of the token bucket. 1 is nginx without a burst.
	load      func(*clients)
	atomic    bool
	startFrom bool
}

// play returns the percentage of calls that fail. It checks that the store ends up with every acknowledged payment, once.
func (s throttledScene) play(t *testing.T) (percentFailed float64) {
	synctest.Test(t, func(t *testing.T) {
		metered := meteredTable{newTable(), quotatest.Bucket(60, s.burst)}
		l := newLedger(t, metered, outbox.Config{})
		if s.atomic {
			l.table = outbox.Atomic(metered, metered.commit)
		}
		if s.startFrom {
			l.write = outbox.StartFrom(l.write, func(ctx context.Context, _ string) (Account, error) {
				return Account{}, metered.send(ctx, func() error { return nil })
			})
		}

		c := &clients{t: t, outbox: outboxtest.Open(t, l.write, l.table, keyInCall, outbox.Options{})}
		s.load(c)
		assert.Must(t, c.outbox.Close(t.Context()))

		wantStoredOnce(t, metered.own, c.acknowledged)
		percentFailed = 100 * float64(c.failed) / float64(c.counted)
	})
	return percentFailed
}

func wantStoredOnce(t *testing.T, own *table, acknowledged []Receipt) {
	write := newLedger(t, own, outbox.Config{}).write
	for key := range own.records {
		assert.Equal(t, len(assert.Value(write.Provide(own).Resume(t.Context(), key))), 0)
	}

	rowsOfKey := map[string]int{}
	for place := range own.rows {
		rowsOfKey[place[0]]++
	}
	for key := range own.records {
		assert.Equal(t, assert.Value(write.Fold.Read(own, t.Context(), key)).State.Entries, rowsOfKey[key])
	}

	for _, receipt := range acknowledged {
		assert.Equal(t, own.rows[[2]string{keyInCall(receipt.Payment), receipt.Payment.ID}], receipt)
	}
}

// The quota suffices for 12 batches a second, for 20 with Atomic, and for 7 on new keys with StartFrom.
func TestAnOutboxRecoversOnAStoreThatThrottles(t *testing.T) {
	if testing.Short() {
		t.Skip("takes several seconds")
	}
	t.Parallel()

	tests := map[string]struct {
		scene throttledScene
		most  float64 // percent
	}{
		"7 a second after a burst":              {throttledScene{burst: 60, load: afterABurst(7)}, 0},
		"13 a second":                           {throttledScene{burst: 60, load: steadily(13)}, 2},
		"3 a second on nginx":                   {throttledScene{burst: 1, load: steadily(3)}, 0},
		"13 a second on nginx with a burst":     {throttledScene{burst: 21, load: steadily(13)}, 5},
		"12 a second after a burst with Atomic": {throttledScene{burst: 60, load: afterABurst(12), atomic: true}, 0},
		"24 a second":                           {throttledScene{burst: 60, load: steadily(24)}, 55},
		"a job of 50 keys":                      {throttledScene{burst: 60, load: jobOf(50)}, 55},

		"3 a second after a burst with StartFrom": {throttledScene{burst: 60, load: afterABurst(3), startFrom: true}, 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var rounds []float64
			for range 9 { // The jitter has no seed.
				rounds = append(rounds, tt.scene.play(t))
			}
			slices.Sort(rounds)

			t.Logf("%.1f %% of the calls fail", rounds)
			if median := rounds[len(rounds)/2]; median > tt.most {
				t.Errorf("got a median of %.1f %% failed calls, want at most %v", median, tt.most)
			}
		})
	}
}
