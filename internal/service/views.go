package service

import (
	"context"
	"fmt"
	"reflect"
	"slices"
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
	route   func(m *Model, since *time.Time) route.Route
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
	case *v.Since != v.Since.Round(0): // It has a reading of the monotonic clock.
		return fmt.Errorf("the view %q has Since with the current time, so a restart would skip pending entries: use a fixed time", v.Name)
	}
	return nil
}

func (v View) build(m *Model) envelope.View {
	switch {
	case v.Kind == Transactional:
		return v.InTx(m)
	case v.Since != nil:
		return orderedView(v.Name, v.deliver(m).since(v.Since.UnixMicro()))
	}
	return orderedView(v.Name, v.deliver(m))
}

// since skips the rows from before start without decoding them. They need not be a prefix, because
// the clocks of processes differ.
func (deliver deliverFunc) since(start int64) deliverFunc {
	return func(ctx context.Context, key string, rows []envelope.Row) (int, error) {
		kept := slices.DeleteFunc(slices.Clone(rows), func(row envelope.Row) bool { return row.Entry != nil && row.Entry.Time < start })
		if len(kept) == 0 {
			return len(rows), nil
		}
		done, err := deliver(ctx, key, kept)
		if err == nil || done == len(kept) {
			return len(rows), err
		}
		return slices.IndexFunc(rows, func(row envelope.Row) bool { return row.Pos == kept[done].Pos }), err
	}
}

// orderedView returns a strict view.
func orderedView(name string, deliver deliverFunc) envelope.View {
	return projected.Tail(name, func(_ envelope.Store, ctx context.Context, key string, rows []envelope.Row) []error {
		done, err := deliver(ctx, key, rows)
		errs := slices.Repeat([]error{err}, len(rows))
		clear(errs[:done])
		return errs
	}).Strict()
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
		if view.Kind == kind {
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

// ViewOf returns the named view for package audit, which cannot check routes.
func (m *Model) ViewOf(name string) (envelope.View, error) {
	for _, view := range m.Views {
		if view.Name == name && view.Kind != Routed {
			return view.build(m), nil
		}
	}
	return envelope.View{}, fmt.Errorf("the definition %q has no view %q", m.Name, name)
}
