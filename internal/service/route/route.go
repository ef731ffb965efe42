// Package route delivers commands between services, at once or at a due time.
//
// [Router.Stamp] stores the commands in the entry that sends them. Each route is a background view, which turns each
// command into a [relay.Letter] for delivery. A command without a due time goes straight to its destination, which is
// found among the services that are open on the same database. A command with a due time is a timer. It first waits in
// a bucket of the sender's timing wheel, which is a log of timers that are due at about the same time. The stored
// format calls a bucket a slot: see [envelope.Slot].
//
// See internal/service/DESIGN.md#routes.
package route

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Send is one command that a route's rule sends. It holds the fields of a goferry.Send, with the events of the reply
// already encoded. The command is not encoded yet, because only the destination service can encode it.
type Send struct {
	To                     string
	Command                any
	At                     time.Time
	IfAccepted, IfRejected []envelope.Value
}

// Route holds a goferry.Route without its type parameters.
type Route struct {
	// Name identifies the route, and Service is the name of its destination.
	Name, Service string
	// Commands is the type of the commands that Rule returns.
	Commands reflect.Type
	// Rule returns the commands that a row of key sends.
	Rule func(key string, row envelope.Row) ([]Send, error)
	// HasStart says that the route has a Since, which Rule observes.
	HasStart bool
}

// View returns the name of the route's checkpoints.
func (r Route) View() string { return envelope.RoutePrefix + r.Name }

// Router represents one service as the sender and the destination of routes. Its fields must not change.
type Router struct {
	// DB identifies the database. Only services with equal values reach each other.
	DB any
	// Name is the name of the service.
	Name string
	// Open returns the logs of a namespace of DB twice. The first result is subject to any faults that a test injects,
	// and the second is not.
	Open func(namespace string) (envelope.Store, *Logs)
	// Retry is the schedule for the commits of timers and rejections.
	Retry schedule.Schedule
	// Starting reports whether destinations may still be about to open.
	Starting func() bool

	// Commands is the type of the service's own commands.
	Commands reflect.Type
	// Variants is for a service whose Commands is an interface. It maps the [TypeName] of each concrete command type (a
	// variant) to the name under which that type is stored.
	Variants map[string]string
	// Encode encodes a command for this service.
	Encode func(command any) (envelope.Value, error)
	// EncodeAny encodes a command for a service that is not open, with its TypeName as Type.
	EncodeAny func(command any) (envelope.Value, error)
	// Submit applies letters to the keys of this service.
	Submit relay.Submit
	// SenderErr, unless it is nil, is why no other service may have a route to this one.
	SenderErr error

	// Routes lists the routes on which this service sends.
	Routes []Route
	// LastDrop reads the last drop of the route whose checkpoints have the name view: see [facts.LastDrop].
	LastDrop func(ctx context.Context, view string) (facts.Drop, error)
	// TimersCommitted, unless it is nil, gets the result of each commit to a log of timers.
	TimersCommitted func(stored envelope.Log)

	wheel *wheel // nil unless Timers was called
}

// Logs is the store for the logs of one namespace.
type Logs = durable.LogStore[string, envelope.Head, string, *envelope.Entry]

// Start makes the service a destination of routes, and runs its timing wheel, until ctx ends. Call the returned
// function once. It blocks until ctx has ended.
func (r *Router) Start(ctx context.Context) (run func()) {
	leave := r.join()
	if r.wheel == nil {
		return func() {
			<-ctx.Done()
			leave()
		}
	}

	waitForDetours := r.wheel.courier.Start(ctx)
	return func() {
		r.runWheel(ctx)
		leave()
		waitForDetours()
	}
}

// notOpenError returns the error for a destination that is not open. While the program may still be opening its
// services, the error only postpones the delivery, and does not count as a failure.
func (r *Router) notOpenError(service string) error {
	err := fmt.Errorf("the service %q is not open on the same DB in this process", service)
	if r.Starting() {
		return fmt.Errorf("%w: %w", projected.ErrBehind, err)
	}
	return err
}

// Deliver returns the courier and the view of a route whose senders are in store.
func (r *Router) Deliver(store envelope.Store, route Route) (*relay.Courier, envelope.View) {
	return r.newCourier(store, relay.Mail{
		View: route.View(),
		Select: func(ctx context.Context, rows []envelope.Row) ([]envelope.Row, error) {
			return r.afterCutoff(ctx, route, rows)
		},
		Letters: func(key string, row envelope.Row) ([]relay.Letter, error) { return r.routeLetters(route, key, row) },
	})
}

// newCourier returns a courier that dispatches the mail of the rows in store, and the view that runs it.
func (r *Router) newCourier(store envelope.Store, mail relay.Mail) (*relay.Courier, envelope.View) {
	mail.Submit = r.dispatch
	courier := relay.NewCourier(store, mail)
	return courier, r.Rejectable(courier.View(), mail)
}

// dispatch hands letters to their destination. A reply goes to this service, a timer that still has to wait goes to the
// timing wheel, and a command goes to the service that the letter names.
func (r *Router) dispatch(ctx context.Context, letters []relay.Letter) (applied int, err error) {
	service := letters[0].Service
	switch service {
	case "":
		return r.Submit(ctx, letters)
	case envelope.TimersView:
		return r.wheel.add(ctx, letters)
	}

	to, err := r.find(service)
	if err != nil {
		return 0, err
	}
	return to.Submit(ctx, letters)
}
