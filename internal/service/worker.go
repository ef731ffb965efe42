package service

import "context"

// worker describes the background work that a context belongs to. With it, a service recognizes calls from
// its own views, which could deadlock.
type worker struct {
	service *Service
	owner   any // the argument of Service.Start
	// kind is the kind of the views that a sweeper calls. Retention and timers count as Background, because
	// [Service.admit] lets that kind use the lanes during Close. kind is zero for the router and the couriers, which
	// call no view.
	kind ViewKind
}

// workerKey is the context key of a worker.
type workerKey struct{}

func withWorker(ctx context.Context, w worker) context.Context {
	return context.WithValue(ctx, workerKey{}, w)
}

// workerOf returns the worker of ctx, or the zero value if ctx does not belong to background work.
func workerOf(ctx context.Context) worker {
	w, _ := ctx.Value(workerKey{}).(worker)
	return w
}

// OwnerOf returns the argument of [Service.Start] if ctx belongs to the background work of a service, and
// otherwise nil.
func OwnerOf(ctx context.Context) any {
	return workerOf(ctx).owner
}

// WithOwner returns a context for which [OwnerOf] returns owner, so that a test can call a view's function itself.
func WithOwner(ctx context.Context, owner any) context.Context {
	return withWorker(ctx, worker{owner: owner})
}

// callingView returns the kind of the view that the background work of s is calling with ctx. It returns zero
// for any other context, including the context of another service's view.
func (s *Service) callingView(ctx context.Context) ViewKind {
	w := workerOf(ctx)
	if w.service != s {
		return 0
	}
	return w.kind
}
