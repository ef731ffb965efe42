package throttle_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
)

// manyKeys is a number of keys with which inputs hardly ever share a batch.
const manyKeys = 1_000_000

// load describes callers that arrive at random, and wait for five seconds.
type load struct {
	perSecond float64
	lasts     time.Duration
	keys      int
}

// call is what one caller got.
type call struct {
	input
	arrived, took time.Duration
	err           error
}

type calls []call

// offer runs l, and waits for all its callers.
func offer(l load, submit submit) calls {
	random := rand.New(rand.NewPCG(1, 2))
	all := make(calls, int(l.perSecond*l.lasts.Seconds()))

	var callers sync.WaitGroup
	for id := range all {
		c := &all[id]
		c.input = input{key: random.IntN(l.keys), id: id}
		c.arrived = time.Duration(random.Int64N(int64(l.lasts)))

		callers.Go(func() {
			time.Sleep(c.arrived)
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()

			began := time.Now()
			c.err = submit(ctx, c.input)
			c.took = time.Since(began)
		})
	}

	callers.Wait()
	return all
}

func (cs calls) where(matches func(call) bool) calls {
	return slices.DeleteFunc(slices.Clone(cs), func(c call) bool { return !matches(c) })
}

func (cs calls) wantFewFailures(t *testing.T) {
	t.Helper()
	failed := cs.where(func(c call) bool { return c.err != nil })
	if len(failed) > len(cs)/50 {
		t.Errorf("%d of %d calls failed, want at most 2 %%: %v", len(failed), len(cs), failed[0].err)
	}
}

// wantSuccessWithin checks that there are calls, and that each has succeeded within limit, in virtual time.
func (cs calls) wantSuccessWithin(t *testing.T, limit time.Duration) {
	t.Helper()
	if len(cs) == 0 {
		t.Fatal("got no calls")
	}

	bad := cs.where(func(c call) bool { return c.err != nil || c.took > limit })
	if len(bad) > 0 {
		t.Errorf("%d of %d calls failed or took over %v; one took %v, and got %v", len(bad), len(cs), limit, bad[0].took, bad[0].err)
	}
}
