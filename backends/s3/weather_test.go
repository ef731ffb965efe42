package s3_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
	"github.com/goferry/goferry/outbox"
)

var weatherSeeds = flag.Uint64("weather.seeds", 2, "the histories of TestExactThroughRoughWeather")

// weather loses, delays, repeats, refuses and cuts requests while it is rough.
type weather struct {
	bucket  *fakebucket.Bucket
	isRough atomic.Bool
	delayed sync.WaitGroup

	mu     sync.Mutex
	random *rand.Rand // guarded by mu
}

func (w *weather) draw(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.IntN(n)
}

func (w *weather) do(r *http.Request) (*http.Response, error) {
	again := copies(r)
	percent, writes := w.draw(100), r.Method != http.MethodGet

	switch {
	case !w.isRough.Load():
	case writes && percent < 8: // It arrives up to five seconds after it has failed.
		late, delay := again(context.Background()), time.Duration(w.draw(20<<w.draw(9)))*time.Millisecond
		w.delayed.Go(func() {
			time.Sleep(delay)
			_, _ = w.bucket.Do(late)
		})
		return fakebucket.Refusal(http.StatusInternalServerError, "InternalError"), nil

	case writes && percent < 12:
		return fakebucket.Refusal(http.StatusConflict, "ConditionalRequestConflict"), nil

	case writes && percent < 18:
		_, _ = w.bucket.Do(again(r.Context()))
		return nil, errReset

	case !writes && percent < 3:
		reply, err := w.bucket.Do(again(r.Context()))
		if err == nil && reply.StatusCode == http.StatusOK {
			rewrite(reply, func(body []byte) []byte { return body[:w.draw(len(body)+1)] })
		}
		return reply, err
	}
	return w.bucket.Do(again(r.Context()))
}

// Three processes with different sizes of segments write and repeat inputs of one key, while its old rows expire, the
// store is cleaned, and a second key is written and deleted.
func TestExactThroughRoughWeather(t *testing.T) {
	t.Parallel()
	for seed := range *weatherSeeds {
		assert.RunInBubble(t, fmt.Sprint(seed), func(t *testing.T) { playWeather(t, seed) })
	}
}

func playWeather(t *testing.T, seed uint64) {
	const old, inputs, callers = 45, 120, 6

	ctx := t.Context()
	w := &weather{bucket: fakebucket.New(fakebucket.S3, seed), random: rand.New(rand.NewPCG(seed, 1))}

	var dbs []*s3.DB
	var counters []counter
	for i := range 3 {
		dbs = append(dbs, process(w.do, 1+30*i))
		counters = append(counters, openCounter(t, dbs[i].Kind("test")))
	}
	for n := range old {
		counters[0].number(t, idOf("old", n))
	}
	w.isRough.Store(true)

	expireUpTo := func(db *s3.DB, last int) error {
		isOld := func(key string, entry outbox.Entry[int]) bool { return key == "k" && entry.Row <= last }
		return assert.Err(outbox.OnEngine[int](db.Kind("test")).Expire(ctx, isOld))
	}
	deleteDoomed := func(db *s3.DB) error {
		doomed, err := db.Kind("test").Read(ctx, "doomed")
		if err != nil || doomed.Fence == 0 {
			return err
		}
		return db.Kind("test").Delete(ctx, "doomed", doomed.Fence)
	}

	// Any of these may fail.
	var chores sync.WaitGroup
	repeat := func(pause time.Duration, chore func(round int) error) {
		chores.Go(func() {
			for round := 0; w.isRough.Load(); round++ {
				_ = chore(round)
				time.Sleep(pause)
			}
		})
	}
	repeat(time.Second, func(round int) error { return expireUpTo(dbs[1], min(2*round, old)) })
	repeat(time.Second, func(int) error { return assert.Err(dbs[2].Clean(ctx)) })
	repeat(3*time.Second, func(int) error { return deleteDoomed(dbs[0]) })
	repeat(200*time.Millisecond, func(round int) error { return assert.Err(counters[round%3].try("doomed", idOf("secret", round))) })

	numbers := make([]int, inputs)
	var work sync.WaitGroup
	for caller := range callers {
		work.Go(func() {
			for n := caller; n < inputs; n += callers {
				numbers[n] = counters[caller%3].number(t, idOf("new", n))

				earlier := caller + callers*w.draw(n/callers+1)
				assert.Equal(t, counters[w.draw(3)].number(t, idOf("new", earlier)), numbers[earlier])
			}
		})
	}
	work.Wait()

	w.isRough.Store(false)
	chores.Wait()
	w.delayed.Wait()

	fresh := process(w.bucket.Do, everyWrite)
	assert.Must(t, expireUpTo(fresh, old))
	assert.Must(t, deleteDoomed(fresh))
	time.Sleep(2 * time.Hour)
	clean(t, w.bucket)

	for _, erased := range []string{"secret", "doomed", "old"} {
		assert.EqualSlices(t, holding(w.bucket, erased), nil)
	}

	var want []int
	for n := range inputs {
		want = append(want, old+1+n)
	}
	assert.EqualSlices(t, slices.Sorted(slices.Values(numbers)), want)
	assert.EqualSlices(t, assert.Value(outbox.OnEngine[int](fresh.Kind("test")).Rows(ctx, "k")), want)
}
