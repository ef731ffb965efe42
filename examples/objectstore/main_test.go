package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

func Example() {
	main()
	// Output:
	// ann 1 projected <nil>
	// bob 2 projected <nil>
	// ann 1 projected <nil>
}

func (s *store) readView(ctx context.Context, show string) ([]string, error) {
	var v view
	_, err := s.get(ctx, viewPrefix+show, &v)
	return v.Guests, err
}

func TestStore(t *testing.T) {
	t.Parallel()
	kit := sim.ForProjected(write)
	kit.Open = func(*testing.T) *store { return &store{bucket: newFakeBucket()} }
	kit.SecondHandle = func(_ *testing.T, s *store) *store { return &store{bucket: s.bucket} }
	kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
	kit.Key, kit.Input = sim.AnyText, func(show string, n int) booking { return booking{show, sim.AnyText(n)} }
	kit.Log = func(r record) []string { return r.Guests }
	kit.View, kit.PendingKeys = (*store).readView, (*store).pendingKeys
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}

// network calls before and after around each Get and Put of a bucket. Either may fail the request.
type network struct {
	bucket
	before, after func(ctx context.Context, request string) error
}

func pass(context.Context, string) error { return nil }

func (n network) Get(ctx context.Context, name string) ([]byte, string, error) {
	if err := n.before(ctx, "get "+name); err != nil {
		return nil, "", err
	}
	body, etag, err := n.bucket.Get(ctx, name)
	return body, etag, errors.Join(err, n.after(ctx, "get "+name))
}

func (n network) Put(ctx context.Context, name string, body []byte, ifMatch string) (string, error) {
	if err := n.before(ctx, "put "+name); err != nil {
		return "", err
	}
	etag, err := n.bucket.Put(ctx, name, body, ifMatch)
	return etag, errors.Join(err, n.after(ctx, "put "+name))
}

// atRequest returns a hook that calls do in the n-th request, counted from 1.
func atRequest(n int64, do func(context.Context) error) func(context.Context, string) error {
	var seen atomic.Int64
	return func(ctx context.Context, _ string) error {
		if seen.Add(1) == n {
			return do(ctx)
		}
		return nil
	}
}

// A booking takes five requests: read, commit, read the view, write it, and clear the marker.
const requestsPerBooking = 5

func wantSettled(t *testing.T, b bucket, show string, guests ...string) {
	t.Helper()
	s := &store{bucket: b}
	r, readErr := s.read(t.Context(), show)
	shown, viewErr := s.readView(t.Context(), show)

	must(t, errors.Join(readErr, viewErr))
	wantEqual(t, r.Pending, false)
	wantSlice(t, r.Guests, guests)
	wantSlice(t, shown, guests)
}

func TestAHangingRequestCostsOneTimeout(t *testing.T) {
	t.Parallel()
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}

	for n := range int64(requestsPerBooking) {
		for _, link := range []network{{before: atRequest(n+1, hang), after: pass}, {before: pass, after: atRequest(n+1, hang)}} {
			synctest.Test(t, func(t *testing.T) {
				fake := newFakeBucket()
				link.bucket = fake
				bookings := open(link, ferry.Config{})
				defer bookings.Close(t.Context())
				synctest.Wait()
				began := time.Now()

				outcome, err := bookings.Submit(t.Context(), booking{"friday", "ann"})

				must(t, err)
				wantEqual(t, outcome.Status, projected.Projected)
				wantEqual(t, time.Since(began).Round(time.Second), requestTimeout)
				wantSettled(t, fake, "friday", "ann")
			})
		}
	}
}

// The first process stops before each request of its projection in turn. The second one books and projects
// meanwhile, and the first must not undo that when it continues.
func TestASlowProjectionDoesNotOverwriteANewerView(t *testing.T) {
	t.Parallel()
	for n := int64(3); n <= requestsPerBooking; n++ {
		fake := newFakeBucket()
		overtake := func(ctx context.Context) error {
			return errorOf(write.Provide(&store{bucket: fake}).Call(ctx, "friday", []booking{{"friday", "bob"}}))
		}
		slow := &store{bucket: network{fake, atRequest(n, overtake), pass}}

		must(t, errorOf(write.Provide(slow).Call(t.Context(), "friday", []booking{{"friday", "ann"}})))

		wantSettled(t, fake, "friday", "ann", "bob")
	}
}

func TestTheNextProcessFinishesACrashedProjection(t *testing.T) {
	t.Parallel()
	crash := func(context.Context) error { panic("crash") }

	for n := int64(3); n <= requestsPerBooking; n++ {
		synctest.Test(t, func(t *testing.T) {
			fake := newFakeBucket()
			crashing := &store{bucket: network{fake, atRequest(n, crash), pass}}
			outcomes, err := write.Provide(crashing).Call(t.Context(), "friday", []booking{{"friday", "ann"}})
			must(t, err)
			wantEqual(t, outcomes[0].Status, projected.Committed)

			next := open(fake, ferry.Config{})
			defer next.Close(t.Context())
			time.Sleep(time.Minute)

			wantSettled(t, fake, "friday", "ann")
		})
	}
}

func TestAListingReadsOnlyChangedRecords(t *testing.T) {
	t.Parallel()
	const shows = 2*pageSize + 1
	fake, gets := newFakeBucket(), 0
	writer := &store{bucket: fake}
	lister := &store{bucket: network{fake, pass, func(context.Context, string) error {
		gets++
		return nil
	}}}
	list := func() (found []string) {
		gets = 0
		for show, err := range lister.pendingKeys(t.Context()) {
			found = append(found, fmt.Sprint(show, " ", errors.Is(err, backends.ErrUndecodable)))
		}
		return found
	}
	for n := range shows {
		show := fmt.Sprintf("%03d", n)
		must(t, errorOf(write.Provide(writer).Call(t.Context(), show, []booking{{show, "ann"}})))
	}
	wantSlice(t, list(), nil)
	wantEqual(t, gets, shows)

	must(t, errorOf(commit.Provide(writer).Call(t.Context(), "200", []booking{{"200", "bob"}})))
	must(t, errorOf(fake.Put(t.Context(), recordPrefix+"0", []byte("not JSON"), "")))

	wantSlice(t, list(), []string{"0 true", "200 false"})
	wantEqual(t, gets, 2)
}

// shareOfTheSlower lets two processes, 20 ms and 50 ms from the store, book one show for 30 s, each
// with four callers. It returns the slower one's share of all bookings, and their number.
func shareOfTheSlower(t *testing.T, cfg ferry.Config) (share float64, total int64) {
	synctest.Test(t, func(t *testing.T) {
		fake := newFakeBucket()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()

		var booked [2]atomic.Int64
		var callers sync.WaitGroup
		for process, roundTrip := range []time.Duration{20 * time.Millisecond, 50 * time.Millisecond} {
			oneWay := func(ctx context.Context, _ string) error { return schedule.Sleep(ctx, roundTrip/2) }
			bookings := open(network{fake, oneWay, oneWay}, cfg)
			defer bookings.Close(t.Context())

			for caller := range 4 {
				callers.Go(func() {
					for n := 0; ctx.Err() == nil; n++ {
						_, err := bookings.Submit(ctx, booking{"friday", fmt.Sprint(process, caller, n)})
						if err == nil {
							booked[process].Add(1)
						}
					}
				})
			}
		}
		callers.Wait()

		total = booked[0].Load() + booked[1].Load()
		share = float64(booked[1].Load()) / float64(total)
	})
	return share, total
}

func TestLingerLetsASlowerProcessThrough(t *testing.T) {
	t.Parallel()
	starved, before := shareOfTheSlower(t, ferry.Config{})
	fair, after := shareOfTheSlower(t, ferry.Config{Linger: 300 * time.Millisecond})

	t.Logf("the slower process books %.0f %% of %d by default, and %.0f %% of %d with Linger", 100*starved, before, 100*fair, after)
	if starved > 0.15 || fair < 0.25 {
		t.Errorf("got shares of %.2f and %.2f, want at most 0.15 by default and at least 0.25 with Linger", starved, fair)
	}
}
