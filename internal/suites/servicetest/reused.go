package servicetest

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

func init() {
	cases["reused strings"] = reusedStrings
	cases["reused strings after a cancellation"] = reusedAfterCancellation
	cases["reused strings of a command"] = reusedInCommand
	cases["reused key of a follower"] = reusedByFollower
	cases["reused keys of other methods"] = reusedByOtherMethods
	cases["reused keys of operators"] = reusedByOperators
}

// The memory of each key and ID is overwritten once its call has returned. The subscription gets its entries only
// afterwards.
func reusedStrings(s scene) {
	var mu sync.Mutex
	delivered := map[string]bool{}
	proceed := make(chan struct{})
	service := open(s, counter(goferry.Subscription("seen", func(_ context.Context, e entry) error {
		<-proceed
		mu.Lock()
		defer mu.Unlock()
		delivered[e.Key+" "+e.ID] = true
		return nil
	})))

	var r reused.Request
	for _, id := range []string{"first", "second", "first"} {
		s.submit(service, r.String("ann"), r.String(id), add{N: 1}, nil)
		r.End()
	}
	_, errs := service.SubmitAll(s.Context(), []request{{Key: r.String("bob"), ID: r.String("bulk"), Command: add{N: 1}}})
	assert.Must(s, errs[0])
	r.End()

	close(proceed)
	s.settle(service)
	s.wantSum(service, "ann", 2)
	mu.Lock()
	assert.DeepEqual(s, delivered, map[string]bool{"ann first": true, "ann second": true, "bob bulk": true})
	mu.Unlock()

	assert.Value(service.Trim(s.Context(), r.String("ann"), 1))
	r.End()
	s.submit(service, "ann", "first", add{N: 1}, goferry.ErrTrimmed)

	assert.Must(s, service.Delete(s.Context(), r.String("bob")))
	r.End()
	s.settle(service)
	s.wantSum(service, "bob", 0)
}

// A caller leaves while its command is being decided.
func reusedAfterCancellation(s scene) {
	ctx, leave := context.WithCancel(s.Context())
	defer leave()

	proceed := make(chan struct{})
	service := open(s, checkedCounter("counter", func(add) error {
		leave()
		<-proceed
		return nil
	}))

	var r reused.Request
	_, err := service.Submit(ctx, r.String("ann"), r.String("first"), add{N: 1})
	r.End()
	close(proceed)
	assert.MustErrorIs(s, err, context.Canceled)

	s.submit(service, "ann", "first", add{N: 1}, nil)
	s.wantSum(service, "ann", 1)
}

// A string of the command becomes the key of a message, which is sent after the caller has left.
func reusedInCommand(s scene) {
	ctx, leave := context.WithCancel(s.Context())
	defer leave()

	proceed := make(chan struct{})
	service := open(s, checkedCounter("counter", func(c add) error {
		if c.To != "" {
			leave()
			<-proceed
		}
		return nil
	}))
	s.submit(service, "ann", "deposit", add{N: 1}, nil)

	var r reused.Request
	_, err := service.Submit(ctx, "ann", "first", add{N: 1, To: r.String("bob")})
	r.End()
	close(proceed)
	assert.MustErrorIs(s, err, context.Canceled)

	s.submit(service, "ann", "first", add{N: 1, To: "bob"}, nil)
	s.settle(service)
	assert.EqualSlices(s, assert.Value(service.ListKeys(s.Context(), "", "", 10)), []string{"ann", "bob"})
}

// A stream is written after its handler has returned.
func reusedByFollower(s scene) {
	service := open(s, counter())
	s.submit(service, "ann", "first", add{N: 1}, nil)
	s.submit(service, "###", "other", add{N: 1}, nil) // Otherwise a follower of the overwritten key would hang.

	var r reused.Request
	entries := service.Follow(s.Context(), r.String("ann"), 0)
	r.End()

	for e, err := range entries {
		assert.Must(s, err)
		assert.Equal(s, e.ID, "first")
		break
	}
}

// A store may share a call with other keys, and still use it after its caller has timed out.
func reusedByOtherMethods(s scene) {
	spy := faults.New(faults.Plan{})
	s.db = goferry.WithFaults(s.db, spy)
	service := open(s, counter(goferry.AwaitedView("seen", func(context.Context, []entry) error { return nil })))
	s.submit(service, "ann", "first", add{N: 1}, nil)

	var mu sync.Mutex
	var keys []any
	stopSpying := spy.Hang(func(_ faults.Op, key any) bool {
		mu.Lock()
		defer mu.Unlock()
		keys = append(keys, key)
		return false
	})
	defer stopSpying()

	ctx := s.Context()
	calls := map[string]func(key string){ // Their results do not matter.
		"State":          func(key string) { _, _, _ = service.State(ctx, key) },
		"Lookup":         func(key string) { _, _, _ = service.Lookup(ctx, key, "first") },
		"History":        func(key string) { _, _ = service.History(ctx, key, 0, 1) },
		"RejectMessages": func(key string) { _, _ = service.RejectMessages(ctx, key, 0, errNegative) },
		"Trim":           func(key string) { _, _ = service.Trim(ctx, key, 1) },
		"Delete":         func(key string) { _ = service.Delete(ctx, key) },
	}
	for name, call := range calls {
		var r reused.Request
		call(r.String("ann"))
		r.End()

		mu.Lock()
		if slices.Contains(keys, "###") || !slices.Contains(keys, "ann") {
			s.Errorf("%s: the store got the keys %v, want a copy of ann", name, keys)
		}
		keys = nil
		mu.Unlock()
	}
}

// Faults do not see the calls of an operator, but the store's error has the key that it was given.
func reusedByOperators(s scene) {
	service := open(s, counter(goferry.AwaitedView("seen", func(context.Context, []entry) error { return nil })))
	ended, cancel := context.WithCancel(s.Context())
	cancel()

	var r reused.Request
	errs := []error{service.Retry(ended, r.String("ann"), "seen"), service.Discard(ended, r.String("ann"), "seen", 0)}
	r.End()

	for _, err := range errs {
		storeErr, ok := errors.AsType[*backends.Error](err)
		if !ok || storeErr.Key != "ann" {
			s.Errorf("got %v, want an error of the store with a copy of the key", err)
		}
	}
}
