// Package service runs a goferry.Service. It composes a ferry, a fold and a projected write on one
// namespace of logs, and runs the background work: see docs/architecture.md.
//
// It has no type parameters, so it is compiled once for all services. States, commands and events are
// values of the types in the [Definition], and package goferry converts them. That package also has the
// documentation of every exported name that both share.
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
	"github.com/goferry/goferry/internal/service/heads"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/service/retention"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Service is an open [Model] with its lanes, views and background workers.
//
// The store is the only source of truth. Everything in a Service is a cache, a queue of callers that are
// still waiting, or work that another process can find in the store, so a crash loses nothing that was
// acknowledged. Commands, messages and routed commands all enter a log through its key's lane. Only
// operators' entries bypass it, and the fence orders those like the commits of another process.
//
// Open and Start set every field. After that, only the atomic ones change.
type Service struct {
	Storage
	db       DB
	missing  memoryDB // stands in for the namespaces that db lacks
	model    *Model
	lanes    *ferry.Ferry[string, request, outcome]
	views    []envelope.View // all of them, that of the messages first
	awaited  envelope.View   // those that Submit waits for, joined
	relays   []*relay.Relay  // one for each of the others
	couriers relay.Couriers  // that of the messages, and one for each route
	router   *route.Router
	sweepers []sweeper

	heads     *heads.Cache // nil if the engine cannot check a commit without a read
	bulk      bulkLimit
	rebuilds  rebuilds
	unusable  atomic.Pointer[string]    // a key that has failed with ErrVersion, if any
	leftovers atomic.Pointer[leftovers] // nil until the first search has succeeded
	followers *relay.Followers
	commits   atomic.Uint64
	retention *retention.Worker // nil without a policy

	closing      atomic.Bool
	life         context.Context // of the sweepers
	stop         context.CancelFunc
	stopped      chan struct{} // closed when the sweepers have returned
	uninstrument func() error
}

type sweeper struct {
	*projected.Sweeper[string, string]
	view string
	kind ViewKind
}

type write = projected.ProjectedWrite[envelope.Store, *backends.Error, string, request, string, stream, reply]

// Open returns a service whose views are registered, and which does no background work yet.
func Open(ctx context.Context, db DB, definition Definition) (_ *Service, err error) {
	defer failure.Recover(&err) // The lower packages panic on configuration mistakes.
	if db == nil {
		return nil, errors.New("db is nil")
	}
	m, err := NewModel(definition)
	if err != nil {
		return nil, err
	}
	s := &Service{Storage: OpenStorage(db, m.Name), db: db, model: m, bulk: newBulkLimit(m.Lanes.MaxBatch)}
	if err := s.openRetention(ctx, db); err != nil {
		return nil, err
	}
	for _, view := range m.Views {
		if view.Kind != Transactional {
			continue
		}
		switch checked, err := s.checkTx(view.Tx); {
		case err != nil:
			return nil, fmt.Errorf("the transaction type of the view %q: %w", view.Name, err)
		case !checked:
			m.Logger.WarnContext(ctx, "goferry: cannot check the view's transaction type: the engine is neither a durable.TxChecker nor a durable.Wrapper around one",
				"view", view.Name, "type", view.Tx.String())
		}
	}
	s.router = s.newRouter(db)
	if err := s.checkRoutes(ctx); err != nil {
		return nil, err
	}
	s.sampleVersions(ctx)
	s.heads = s.newHeads()
	w := s.wire()
	if err := s.registerViews(ctx); err != nil {
		return nil, err
	}
	if err := s.openStarts(ctx, db); err != nil { // A definition that is refused leaves no start.
		return nil, err
	}
	if err := s.openFacts(ctx); err != nil {
		return nil, err
	}
	return s, s.openLanes(w)
}

// Model returns the validated definition of s.
func (s *Service) Model() *Model { return s.model }

func (s *Service) registerViews(ctx context.Context) error {
	for _, view := range s.views {
		register := func(ctx context.Context) (struct{}, error) { return struct{}{}, view.Register(s.Store, ctx) }
		if _, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, register); err != nil {
			return fmt.Errorf("register the view %q: %w", view.Name, err)
		}
	}
	return nil
}

// wire creates the views and their sweepers, and returns the write that the lanes call.
func (s *Service) wire() write {
	s.followers, s.couriers = relay.NewFollowers(s.Store), relay.Couriers{relay.NewCourier(s.Store, relay.Messages(s.SubmitLetters))}
	s.views = slices.Concat([]envelope.View{s.outbox()}, s.wireRoutes(), s.model.viewsOf(Background))
	for _, view := range s.views {
		r := relay.New(s.Store, view)
		s.relays = append(s.relays, r)
		s.addSweeper(r.Sweeper, view.Name, Background)
	}
	for _, r := range s.relays[:len(s.couriers)] {
		r.Sweeper.Concurrency = 256 // The checkpoints of messages and routes must keep pace with the lanes.
	}
	s.wireTimers()
	views := append(s.model.viewsOf(Transactional), s.model.viewsOf(Awaited)...) // TxViews join commits only if one is first.
	s.views, s.awaited = append(s.views, views...), joinViews(views)
	w := s.newWrite(s.awaited)
	if len(views) > 0 {
		s.addSweeper(projected.NewSweeper(w, s.Store, s.awaited.PendingKeys), s.awaited.Name, Awaited)
	}
	return w
}

func (s *Service) newWrite(view envelope.View) write {
	// Only sweepers read without IDs, and they do not need the state.
	read := func(store envelope.Store, ctx context.Context, key string) (stream, error) {
		log, err := envelope.ReadMarks(ctx, store, key)
		return stream{Log: log}, err
	}
	commit := fold.New[*backends.Error](request.ident, read, s.step, s.commit, s.model.Retry).For(s.load)
	commit.Refs, commit.Guess = request.refs, s.guess
	return projected.New(commit,
		func(stored stream) bool { return view.Pending(stored.Log) },
		func(store envelope.Store, ctx context.Context, key string, stored stream) (projected.Projection[string], error) {
			return view.Project(store, ctx, key, stored.Log)
		})
}

func (s *Service) addSweeper(sw *projected.Sweeper[string, string], view string, kind ViewKind) {
	s.tuneSweeper(sw, view)
	s.sweepers = append(s.sweepers, sweeper{sw, view, kind})
}

func (s *Service) tuneSweeper(sw *projected.Sweeper[string, string], view string) {
	sw.Concurrency, sw.Isolate = 64, true // Stores group concurrent visits, but a backfill must leave room for commands.
	for _, v := range s.model.Views {
		if v.Name == view {
			sw.Concurrency = max(sw.Concurrency, v.keysAtOnce)
		}
	}
	sw.LogTo(s.model.Logger.With("view", view))
}

// Start starts the background work. Its contexts carry owner, for [OwnerOf].
func (s *Service) Start(owner any) {
	s.life, s.stop = context.WithCancel(worker{s, owner, 0}.in(context.Background()))
	s.stopped = make(chan struct{})
	var running sync.WaitGroup
	running.Go(s.router.Start(s.life))
	for _, courier := range s.couriers {
		running.Go(courier.Start(s.life))
	}
	for _, sw := range s.sweepers {
		ctx := worker{s, owner, sw.kind}.in(s.life)
		if sw.kind == Background { // It is the sweeper of a relay.
			ctx = fair.WithEarlyStart(ctx, sw.Sweeper)
		}
		running.Go(func() { _ = sw.Run(ctx) }) // It ends only with its context.
	}
	if len(s.router.Routes) == 0 {
		running.Go(func() { s.fireLeftTimers(worker{s, owner, Background}.in(s.life)) })
	}
	if s.retention != nil {
		running.Go(func() { s.retention.Run(worker{s, owner, Background}.in(s.life)) })
	}
	go func() {
		running.Wait()
		close(s.stopped)
	}()
}

// worker is in the context of all background work, so that a service recognizes calls from its own views.
type worker struct {
	service *Service
	owner   any
	kind    ViewKind // zero if it calls no view
}

type workerKey struct{}

func (w worker) in(ctx context.Context) context.Context {
	return context.WithValue(ctx, workerKey{}, w)
}

// OwnerOf returns what was passed to Start for the service whose background work has ctx, or nil.
func OwnerOf(ctx context.Context) any {
	w, _ := ctx.Value(workerKey{}).(worker)
	return w.owner
}

// WithOwner returns a context for which [OwnerOf] returns owner, so that a test can call a view's function itself.
func WithOwner(ctx context.Context, owner any) context.Context { return worker{owner: owner}.in(ctx) }

// callingView returns the kind of the view of s that has ctx, or zero.
func (s *Service) callingView(ctx context.Context) ViewKind {
	if w, _ := ctx.Value(workerKey{}).(worker); w.service == s {
		return w.kind
	}
	return 0
}

// drainTime bounds how long Close waits for background work, which other processes can keep adding.
const drainTime = 5 * time.Second

func (s *Service) Close(ctx context.Context) error {
	if s.callingView(ctx) != 0 {
		return ferry.ErrReentrant
	}
	if err := s.lanes.FlushKey(ctx, ""); errors.Is(err, ferry.ErrReentrant) { // No request has this key.
		return err
	}
	s.closing.Store(true)
	flushErr := s.lanes.Flush(ctx)
	s.drain(ctx)
	s.stop()
	select {
	case <-s.stopped:
	case <-ctx.Done():
	}
	// The lanes close last, because messages are delivered through them.
	return cmp.Or(flushErr, s.lanes.Close(ctx), s.uninstrument(), ctx.Err())
}

func (s *Service) drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTime)
	defer cancel()
	if s.life.Err() == nil {
		defer s.router.Collect(ctx)
		for _, r := range s.relays {
			r.Adopt(ctx)
		}
	}
	for s.life.Err() == nil {
		before := s.commits.Load() // A commit may give work to a relay that was already checked.
		busy := s.couriers.Busy() || s.retention != nil && s.retention.Busy()
		for _, r := range s.relays {
			busy = r.Busy() || busy
		}
		if !busy && s.commits.Load() == before || schedule.Sleep(ctx, 5*time.Millisecond) != nil {
			return
		}
	}
}
