package service

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/projected"
)

// View is a goferry.View.
type View struct {
	Name  string
	Kind  ViewKind     // zero without a function
	Tx    reflect.Type // nil unless it is transactional
	Since *time.Time   // nil unless Since was called

	keysAtOnce int // of its sweeper, if more than the default

	// One of these is set, according to Kind. Each service calls it once.
	InTx    func(m *Model) envelope.View
	deliver func(m *Model) deliverFunc
	route   func(m *Model) route.Route
}

// Part is some rows of one key, in order.
type Part struct {
	Key  string
	Rows []envelope.Row
}

// Handler decodes the rows of parts, and passes their entries to the user's function in one call.
type Handler func(ctx context.Context, m *Model, parts ...Part) error

// deliverFunc hands rows of key to a view. With an error, it says how many it has finished.
type deliverFunc func(ctx context.Context, key string, rows []envelope.Row) (done int, err error)

// ViewKind says when a view runs, and who waits for it.
type ViewKind int

const (
	Transactional ViewKind = iota + 1 // in the commit
	Awaited                           // between the commit and the reply
	Background                        // after the commit
	Routed                            // its rule in the commit, and its delivery in the background
)

// AwaitedView is goferry.AwaitedView.
func AwaitedView(name string, handle Handler) View {
	return View{Name: name, Kind: Awaited, deliver: func(m *Model) deliverFunc {
		return func(ctx context.Context, key string, rows []envelope.Row) (int, error) {
			return 0, handle(ctx, m, Part{key, rows})
		}
	}}
}

// checkpointEvery bounds the work that a slow subscription repeats after a crash.
const checkpointEvery = time.Second

// Subscription is goferry.Subscription. handle gets one row at a time.
func Subscription(name string, handle Handler) View {
	return View{Name: name, Kind: Background, deliver: func(m *Model) deliverFunc {
		return func(ctx context.Context, key string, rows []envelope.Row) (done int, err error) {
			defer failure.Recover(&err)
			for began := time.Now(); done < len(rows); done++ {
				if ctx.Err() != nil || time.Since(began) > checkpointEvery {
					return done, projected.ErrBehind
				}
				if err := handle(ctx, m, Part{key, rows[done : done+1]}); err != nil {
					return done, err
				}
			}
			return done, nil
		}
	}}
}

// BatchSubscription is goferry.BatchSubscription.
func BatchSubscription(name string, handle Handler) View {
	return View{Name: name, Kind: Background, keysAtOnce: 256, deliver: func(m *Model) deliverFunc {
		batcher := relay.NewBatcher(func(ctx context.Context, batch []*relay.Part) error {
			parts := make([]Part, len(batch))
			for i, part := range batch {
				parts[i] = Part{part.Key, part.Rows}
			}
			return handle(ctx, m, parts...)
		})
		return func(ctx context.Context, key string, rows []envelope.Row) (int, error) {
			return 0, batcher.Deliver(ctx, key, rows)
		}
	}}
}

func (v View) checkSince() error {
	switch {
	case v.Since == nil:
		return nil
	case v.Kind != Background && v.Kind != Routed:
		return fmt.Errorf("the view %q is not a subscription or a route, so it cannot have Since", v.Name)
	case v.Since.IsZero():
		return fmt.Errorf("the view %q has Since with the zero time: use time.Unix(0, 0) for the whole history", v.Name)
	}
	return nil
}

func (v View) build(m *Model) envelope.View {
	if v.Kind == Transactional {
		return v.InTx(m)
	}
	deliver := v.deliver(m)
	return projected.Tail(v.Name, func(_ envelope.Store, ctx context.Context, key string, rows []envelope.Row) []error {
		errs := make([]error, len(rows))
		if first := slices.IndexFunc(rows, func(row envelope.Row) bool { return m.starts.due(v.Name, row) }); first >= 0 {
			done, err := deliver(ctx, key, rows[first:])
			for i := first + done; i < len(errs); i++ {
				errs[i] = err
			}
		}
		return errs
	}).Strict()
}

// warnOfTrimmed returns view with a warning for the first key whose beginning it can never get. It is no
// error, because a view may need only the latest entries. A log that begins with a tombstone lacks nothing.
func (m *Model) warnOfTrimmed(view envelope.View) envelope.View {
	project, warned := view.Project, new(atomic.Bool)
	view.Project = func(store envelope.Store, ctx context.Context, key string, log envelope.Log) (projected.Projection[string], error) {
		if mark, _ := log.Mark(view.Name); mark.First > 0 && mark.Shown == mark.First && !warned.Load() {
			for row, err := range store.Entries(ctx, key, mark.First, mark.First+1) {
				if err == nil && !envelope.IsTombstone(row.ID) && !warned.Swap(true) {
					m.Logger.WarnContext(ctx, "goferry: the view was added after a trim, and gets only part of the history: build it from the states, or set Since",
						"view", view.Name, "key", key, "trimmed", mark.First)
				}
			}
		}
		return project(store, ctx, key, log)
	}
	return view
}

func checkViews(views []View) error {
	for i, view := range views {
		switch err := checkUnreserved("name", view.Name); {
		case err != nil:
			return fmt.Errorf("Definition.Views[%d]: %w", i, err)
		case view.Kind == 0:
			return fmt.Errorf("the function of the view %q is nil", view.Name)
		case slices.ContainsFunc(views[:i], func(other View) bool { return other.Name == view.Name }):
			return fmt.Errorf("two views are named %q", view.Name)
		}
		if err := view.checkSince(); err != nil {
			return err
		}
	}
	return nil
}

func (m *Model) viewsOf(kind ViewKind) (views []envelope.View) {
	for _, view := range m.Views {
		if view.Kind == kind && view.Since == nil {
			views = append(views, m.warnOfTrimmed(view.build(m)))
		} else if view.Kind == kind {
			views = append(views, view.build(m))
		}
	}
	return views
}

// joinViews is [projected.Views] for any number of views.
func joinViews(views []envelope.View) envelope.View {
	switch len(views) {
	case 0:
		return envelope.View{Commit: envelope.Store.Commit, Pending: func(envelope.Log) bool { return false }}
	case 1:
		return views[0]
	}
	return projected.Views(views...)
}

// checkpoint returns the name under which the progress of v is stored.
func (v View) checkpoint() string {
	if v.Kind == Routed {
		return envelope.RoutePrefix + v.Name
	}
	return v.Name
}

// Checkpoints returns the names under which the progress of the views is stored.
func (m *Model) Checkpoints() (names []string) {
	for _, view := range m.Views {
		names = append(names, view.checkpoint())
	}
	return names
}

// ViewOf returns the named view for package audit, which cannot check routes.
func (m *Model) ViewOf(name string) (envelope.View, error) {
	for _, view := range m.Views {
		if view.Name == name && view.Kind != Routed {
			return view.build(m), nil
		}
	}
	return envelope.View{}, fmt.Errorf("the definition %q has no view %q", m.Name, name)
}
