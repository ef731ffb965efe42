// Package route delivers commands between services, at once or at a due time. It stores them in new
// entries, turns them into letters for package relay, and finds their destinations. See docs/adr/0098.
package route

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Send is a goferry.Send with encoded events. Only the destination can encode the command.
type Send struct {
	To                     string
	Command                any
	At                     time.Time
	IfAccepted, IfRejected []envelope.Value
}

// Route is a goferry.Route without its types.
type Route struct {
	Name, Service string
	Commands      reflect.Type
	Rule          func(key string, row envelope.Row) ([]Send, error)
}

// View returns the name of the route's checkpoints.
func (r Route) View() string { return envelope.RoutePrefix + r.Name }

// Router is a service as the sender and the destination of routes. Its fields must not change.
type Router struct {
	// DB identifies the database. Only services with equal values reach each other.
	DB   any
	Name string
	// Open returns the logs of a namespace of DB, with and without injected faults.
	Open  func(namespace string) (envelope.Store, *Logs)
	Retry schedule.Schedule
	// Starting reports whether destinations may still be about to open.
	Starting func() bool

	// Commands is the type that Encode takes, and Variants has the stored names of its variants.
	Commands reflect.Type
	Variants map[string]string // by TypeName
	Encode   func(command any) (envelope.Value, error)
	// EncodeAny encodes a command for a service that is not open, with its TypeName as Type.
	EncodeAny func(command any) (envelope.Value, error)
	Submit    relay.Submit
	Routes    []Route
	// Cutoffs has, for each route that has returned after a drop, the time in Unix microseconds before which
	// it sends nothing. It is complete before Start.
	Cutoffs map[string]int64

	wheel *wheel // nil without routes
}

// Logs are those of one namespace.
type Logs = durable.LogStore[string, envelope.Head, string, *envelope.Entry]

// Start makes the service a destination, and runs its wheel, until ctx ends. Call run once: it blocks until then.
func (r *Router) Start(ctx context.Context) (run func()) {
	leave := r.join()
	if r.wheel == nil {
		return func() { <-ctx.Done(); leave() }
	}
	detours := r.wheel.courier.Start(ctx)
	return func() {
		r.runWheel(ctx)
		leave()
		detours()
	}
}

// notOpen is no failure while a program is still opening its services.
func (r *Router) notOpen(service string) error {
	err := fmt.Errorf("the service %q is not open on the same DB in this process", service)
	if r.Starting() {
		return fmt.Errorf("%w: %w", projected.ErrBehind, err)
	}
	return err
}

// Deliver returns the courier and the view of a route whose senders are in store.
func (r *Router) Deliver(store envelope.Store, route Route) (*relay.Courier, envelope.View) {
	return r.deliver(store, route.View(), func(key string, row envelope.Row) ([]relay.Letter, error) { return r.letters(route, key, row) })
}

func (r *Router) deliver(store envelope.Store, name string, letters func(string, envelope.Row) ([]relay.Letter, error)) (*relay.Courier, envelope.View) {
	mail := relay.Mail{View: name, Letters: letters, Submit: r.submit}
	courier := relay.NewCourier(store, mail)
	return courier, r.Rejectable(courier.View(), mail)
}

// submit hands letters to their service, and replies to this one.
func (r *Router) submit(ctx context.Context, letters []relay.Letter) (applied int, err error) {
	to := r
	switch service := letters[0].Service; service {
	case "":
	case envelope.TimersView:
		return r.wheel.add(ctx, letters)
	default:
		if to, err = r.find(service); err != nil {
			return 0, err
		}
	}
	return to.Submit(ctx, letters)
}
