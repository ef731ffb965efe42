package service

import (
	"cmp"
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
)

// This file builds the pipeline of a service. Its views fall into two groups:
//
//   - Submit waits for transactional and awaited views. They are joined into one view, which each batch projects
//     after its commit. One sweeper finishes what a batch has left pending.
//   - Messages, routes, subscriptions and timers run in the background. Each has a relay, which is a sweeper that is
//     woken by commits, and lets one process at a time deliver a key.

// These are the numbers of keys that one sweeper projects at the same time.
const (
	// defaultConcurrency is high enough for stores to group the calls, and low enough for a backfill to leave
	// capacity for commands.
	defaultConcurrency = 64
	// courierConcurrency applies to messages and routes, whose checkpoints must keep pace with the lanes.
	courierConcurrency = 256
	// batchConcurrency applies to a BatchSubscription, whose calls combine only the keys that are delivered at once.
	batchConcurrency = 256
)

// batchWrite handles one batch of a lane: it commits the requests, and then projects the awaited views.
type batchWrite = projected.ProjectedWrite[envelope.Store, *backends.Error, string, request, string, stream, stepResult]

// sweeper is a sweeper that the service runs, with the name and the kind of its view.
type sweeper struct {
	*projected.Sweeper[string, string]
	view string
	kind ViewKind // Background for the sweeper of a relay, and otherwise Awaited

	options fair.Options
}

// wire creates the views and their sweepers, and returns the write that the lanes call.
func (s *Service) wire() batchWrite {
	s.followers = relay.NewFollowers(s.Store)
	s.wireBackgroundViews()
	s.wireTimers()
	return s.wireAwaitedViews()
}

// wireBackgroundViews creates the views of the messages, the routes and the subscriptions, each with a relay.
func (s *Service) wireBackgroundViews() {
	s.couriers = relay.Couriers{relay.NewCourier(s.Store, relay.Messages(s.SubmitLetters))}
	messages := s.messagesView()
	routes := s.wireRoutes()
	subscriptions := s.model.viewsOf(Background)
	for i, view := range subscriptions {
		subscriptions[i].Pending = pendingIfRegistered(view.Name)
	}
	s.views = slices.Concat([]envelope.View{messages}, routes, subscriptions)

	for _, view := range s.views {
		s.addRelay(relay.New(s.Store, view), view.Name)
	}

	for _, courier := range s.couriers {
		courier.YieldTo(&s.pressure)
	}

	// The views that have a courier come first.
	for _, r := range s.relays[:len(s.couriers)] {
		r.Sweeper.Concurrency = courierConcurrency
	}
	for _, r := range s.relays[len(s.couriers):] {
		r.Calls = &s.calls
	}
}

// wireAwaitedViews joins the views that Submit waits for, and returns the write that commits and projects them.
// They share one sweeper, which finishes the projections that a batch has left pending.
func (s *Service) wireAwaitedViews() batchWrite {
	// TxViews run in the transaction of a commit only if the first of the joined views is a TxView.
	views := append(s.model.viewsOf(Transactional), s.model.viewsOf(Awaited)...)
	s.views = append(s.views, views...)
	s.awaited = joinViews(views)

	write := s.newWrite(s.awaited)
	if len(views) > 0 {
		s.addSweeper(sweeper{Sweeper: projected.NewSweeper(write, s.Store, s.awaited.PendingKeys), view: s.awaited.Name, kind: Awaited})
	}
	return write
}

// newWrite returns the write that commits a batch with the fold of the service, and then projects view.
func (s *Service) newWrite(view envelope.View) batchWrite {
	// The fold gets two read functions. A batch uses s.load, which also looks up the batch's IDs. Only sweepers use
	// this one, and they need the checkpoints but not the state.
	readCheckpoints := func(store envelope.Store, ctx context.Context, key string) (stream, error) {
		log, err := envelope.ReadMarks(ctx, store, key)
		return stream{Log: log}, err
	}
	commit := fold.New[*backends.Error](request.idempotencyKey, readCheckpoints, s.step, s.commit, s.model.Retry).For(s.load)
	commit.Refs = request.referencedIDs
	commit.Guess = s.guess
	landed.SetProof(&commit, landedRequests)

	pending := func(stored stream) bool { return view.Pending(stored.Log) }
	project := func(store envelope.Store, ctx context.Context, key string, stored stream) (projected.Projection[string], error) {
		return view.Project(store, ctx, key, stored.Log)
	}
	return projected.New(commit, pending, project)
}

// addRelay adds the relay of a background view, and its sweeper.
func (s *Service) addRelay(r *relay.Relay, view string) {
	r.YieldTo(&s.pressure)
	s.relays = append(s.relays, r)

	// A relay's visits wait for a concurrency slot themselves before they call the handler. So the sweeper may start a
	// visit early, without a slot.
	options := fair.Options{StartsEarly: true, Yielding: r.Yielding}

	// A visit of a Subscription makes one call at a time. The visits of a BatchSubscription share their calls, so there
	// the relay.Batcher applies the limit.
	switch v := s.model.viewNamed(view); {
	case !v.batched:
		options.MaxVisits = v.MaxCalls
	case v.MaxCalls > 0:
		r.Sweeper.Timeout = relay.LimitedVisitTimeout
	}

	s.addSweeper(sweeper{Sweeper: r.Sweeper, view: view, kind: Background, options: options})
}

// addSweeper configures the sweeper of a view, and adds it to the sweepers that Start runs.
func (s *Service) addSweeper(sw sweeper) {
	s.configureSweeper(sw.Sweeper, sw.view)
	sw.options.SkipsRegistration = true
	s.sweepers = append(s.sweepers, sw)
}

// configureSweeper gives the sweeper of a view the settings and the logger of the service.
func (s *Service) configureSweeper(sw *projected.Sweeper[string, string], view string) {
	sw.Isolate = true

	v := s.model.viewNamed(view)
	if v.batched {
		sw.Concurrency = cmp.Or(v.Concurrency, batchConcurrency)
	} else {
		sw.Concurrency = cmp.Or(v.Concurrency, defaultConcurrency)
	}

	sw.LogTo(s.model.Logger.With("view", view))
}
