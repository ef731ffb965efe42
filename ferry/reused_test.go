package ferry_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

// accountName is a key whose type is not string itself.
type accountName string

func nameOf(input accountName) accountName { return input }

func TestALaneOutlivesTheKeyOfItsFirstCaller(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		proceed := make(chan struct{})
		f := openPerKey(t, ferry.Config{}, nameOf, func(_ context.Context, key accountName, _ []accountName) ([]accountName, error) {
			<-proceed
			return []accountName{key}, nil
		})

		var request reused.Request
		var callers sync.WaitGroup
		callers.Go(func() {
			assert.NoError(t, assert.Err(f.Submit(t.Context(), accountName(request.String("ann")))))
			request.End()
		})
		synctest.Wait()

		var bookedOn accountName
		callers.Go(func() { bookedOn = assert.Value(f.Submit(t.Context(), "ann")) })
		synctest.Wait()

		proceed <- struct{}{}
		synctest.Wait()
		close(proceed)
		callers.Wait()

		assert.Equal(t, bookedOn, "ann")
		assert.Equal(t, f.Stats().Lanes, 0)
	})
}

func TestHotKeysOutliveTheirCallers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var hot ferry.HotKeys
		cfg := ferry.Config{Observer: hot.Observer()}
		f := openPerKey(t, cfg, nameOf, func(_ context.Context, _ accountName, inputs []accountName) ([]accountName, error) {
			return inputs, nil
		})

		for len(hot.Hottest(1)) == 0 { // Only a sample of the batches is counted.
			var request reused.Request
			assert.Value(f.Submit(t.Context(), accountName(request.String("ann"))))
			request.End()
		}

		assert.Equal[any](t, hot.Hottest(1)[0].Key, accountName("ann"))
	})
}

// leaveLookup submits key from a request that gives up, and is overwritten, when leave is called.
func leaveLookup(t *testing.T, f *ferry.Ferry[struct{}, accountName, ferry.Found[int]], key string) (leave func()) {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		var request reused.Request
		defer request.End()
		assert.ErrorIs(t, assert.Err(f.Submit(ctx, accountName(request.String(key)))), context.Canceled)
	}()
	synctest.Wait()

	return func() {
		cancel()
		synctest.Wait()
	}
}

func TestALookupOutlivesTheFirstCallerOfAKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		proceed := make(chan struct{})
		f := ferry.Lookup(ferry.Config{MaxBatch: 2, Linger: time.Hour, Values: ferry.NoValues}, func(_ context.Context, keys []accountName) (map[accountName]int, error) {
			<-proceed
			assert.EqualSlices(t, keys, []accountName{"ann"})
			return map[accountName]int{keys[0]: 1}, nil
		})

		leave := leaveLookup(t, f, "ann")
		var patient sync.WaitGroup
		patient.Go(func() { assert.Equal(t, assert.Value(f.Submit(t.Context(), "ann")).OK, true) })
		synctest.Wait()

		leave()
		close(proceed)
		patient.Wait()
		assert.NoError(t, f.Close(t.Context()))
	})
}

func TestCountDistinctOutlivesTheCallersOfAKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := ferry.Lookup(ferry.Config{MaxBatch: 2, Linger: time.Hour, Values: ferry.NoValues}, func(context.Context, []accountName) (map[accountName]int, error) {
			return nil, nil
		}).CountDistinct()

		var patient sync.WaitGroup
		submit := func() {
			patient.Go(func() { assert.NoError(t, assert.Err(f.Submit(t.Context(), "ann"))) })
			synctest.Wait()
		}

		leaveFirst := leaveLookup(t, f, "ann")
		submit()
		leaveLast := leaveLookup(t, f, "ann")
		leaveFirst()
		leaveLast()

		submit()
		assert.Equal(t, f.Stats().Queued, 2) // A second distinct key would have filled the batch.
		assert.NoError(t, f.Close(t.Context()))
		patient.Wait()
	})
}
