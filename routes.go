package goferry

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/schedule"
)

// Send is a command that a [Route] applies exactly once. E is the event type of the sender.
type Send[C, E any] struct {
	// To is the destination key. If it or another field is invalid, the sender's command fails with [ErrInvalid].
	To string
	// Command is decided against the state of To.
	Command C
	// At, unless it is zero, makes the command a timer. It is applied no earlier, normally within a
	// second, and in no order with other commands. It cannot be cancelled: let decide reject a timer
	// that is out of date. Compute At from the entry, for example from its Time.
	At time.Time
	// IfAccepted or IfRejected is appended to the sender's log as one entry, once To has decided. Those
	// events bypass decide, so evolve must accept them in any state that the key has reached meanwhile.
	// They are dropped if the sender has been deleted since, even if its key is in use again.
	IfAccepted, IfRejected []E

	_ struct{}
}

// Route returns a background view that sends commands to the service with this name, which may be its
// own. Every process that opens the route must also open that service, on the same [DB] value and in
// either order. The commands of one key to one destination are applied in order. One that fails with
// anything but a [Rejection] is retried, and holds back only the later ones between those two keys.
//
// rule gets every entry, including rejections and replies, and must be quick and pure. It runs in the
// commit, and its result is stored with the entry, so a later build may change it. A panic or an invalid
// Send fails the command. Only for an entry that was committed without the route does it run later, in
// any process; a failure then stops the route at that entry of the key.
//
// [Open] rejects a new route of a service that has entries unless it has [View.Since]. [Service.Lag]
// lists the route as "goferry:route:" followed by name, and the timers that are due as "goferry:timers".
func Route[C, E any](name, service string, rule func(entry Entry[E]) []Send[C, E]) View[E] {
	if rule == nil {
		return View[E]{name: name}
	}
	return View[E]{name: name, kind: routed, route: func(decode decoder[E], since *time.Time) route.Route {
		durable.CheckKind(service)
		sends := func(key string, row envelope.Row) (_ []route.Send, err error) {
			defer failure.Recover(&err)
			if since != nil && row.Entry.Time < since.UnixMicro() {
				return nil, nil
			}
			entry, err := decode.entry(key, row)
			if err != nil {
				return nil, err
			}
			return convertAll(rule(entry), func(send Send[C, E]) (route.Send, error) { return send.encode(decode.events) })
		}
		return route.Route{Name: name, Service: service, Commands: reflect.TypeFor[C](), Rule: sends}
	}}
}

// encode validates s, and encodes all but its command.
func (s Send[C, E]) encode(events variants[E]) (route.Send, error) {
	if s.At.Year() >= 9999 {
		return route.Send{}, fmt.Errorf("%w: Send.At is not before the year 9999", ErrInvalid)
	}
	accepted, acceptedErr := events.encodeReplies(s.IfAccepted)
	rejected, rejectedErr := events.encodeReplies(s.IfRejected)
	send := route.Send{To: s.To, Command: s.Command, At: s.At, IfAccepted: accepted, IfRejected: rejected}
	return send, cmp.Or(checkKey("destination", s.To), acceptedErr, rejectedErr)
}

func (m *model[S, C, E]) routes() (routes []route.Route) {
	for _, view := range m.Views {
		if view.kind == routed {
			routes = append(routes, view.route(m.decode, view.since))
		}
	}
	return routes
}

// startupTime is how long after Open a route waits for its destination without reporting a failure.
const startupTime = 5 * time.Second

func (s *Service[S, C, E]) newRouter(db DB) *route.Router {
	opened, names := time.Now(), map[string]string{}
	for t, variant := range s.model.commands.byType {
		names[route.TypeName(t)] = variant.name
	}
	return &route.Router{
		DB: db, Name: s.model.name, Retry: s.model.Retry, Routes: s.model.routes(),
		Commands: reflect.TypeFor[C](), Variants: names, Submit: s.submitLetters, EncodeAny: encodeAny,
		Encode: func(command any) (_ envelope.Value, err error) {
			defer failure.Recover(&err)
			typed, ok := command.(C)
			if !ok && command != nil { // Open has checked that it is assignable.
				typed = reflect.ValueOf(command).Convert(reflect.TypeFor[C]()).Interface().(C)
			}
			return s.model.commands.encodeMail(typed, messageLimit)
		},
		Open: func(namespace string) (envelope.Store, *route.Logs) {
			other := openStorage(db, namespace)
			return other.store, other.logs
		},
		Starting: func() bool { return time.Since(opened) < startupTime && !s.closing.Load() },
	}
}

// encodeAny encodes command as the only variant of an interface.
func encodeAny(command any) (_ envelope.Value, err error) {
	defer failure.Recover(&err)
	only, _ := newVariants("Definition.Commands", map[string]any{route.TypeName(reflect.TypeOf(command)): command}, messageLimit)
	return only.encodeMail(command, messageLimit) // It fails for nil, as newVariants has.
}

// wireRoutes returns the views of the routes, and adds their couriers.
func (s *Service[S, C, E]) wireRoutes() (views []envelope.View) {
	for _, r := range s.router.Routes {
		courier, view := s.router.Deliver(s.store, r)
		s.couriers, views = append(s.couriers, courier), append(views, view)
	}
	return views
}

// wireTimers adds the timers as one more background view, if there are routes.
func (s *Service[S, C, E]) wireTimers() {
	if len(s.router.Routes) > 0 {
		r, view := s.router.Timers()
		s.views, s.relays = append(s.views, view), append(s.relays, r)
		s.addSweeper(r.Sweeper, view.Name, background)
	}
}

// checkRoutes keeps a new route from acting on the whole history by accident. A registered view has a
// checkpoint in every log, so one log tells.
func (s *Service[S, C, E]) checkRoutes(ctx context.Context) error {
	for _, view := range s.model.Views {
		if view.kind != routed || view.since != nil {
			continue
		}
		log, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, s.anyLog)
		if err != nil {
			return fmt.Errorf("check the route %q: %w", view.name, err)
		}
		if _, known := log.Mark(envelope.RoutePrefix + view.name); log.Len > 0 && !known {
			return fmt.Errorf("the route %q is new, and the service has entries: set its start with Since", view.name)
		}
	}
	return s.router.Check()
}

// anyLog returns the length and the checkpoints of some log, if there is one. It decodes nothing.
func (s storage) anyLog(ctx context.Context) (envelope.Log, error) {
	for key, err := range s.logs.Keys(ctx) {
		var stored durable.StoredLog
		if err == nil {
			stored, err = s.engine.ReadLog(ctx, key, nil)
		}
		if err != nil || stored.Len > 0 {
			return envelope.Log{Len: stored.Len, Marks: stored.Marks}, err
		}
	}
	return envelope.Log{}, nil
}

type runningService struct{}

// ServiceOf returns the service that is calling a [Subscription] with ctx, or nil if ctx is not from
// a service of these types. A subscription may run before [Open] returns, so it must use this rather
// than a variable that is assigned the result of Open.
func ServiceOf[S, C, E any](ctx context.Context) *Service[S, C, E] {
	s, _ := ctx.Value(runningService{}).(*Service[S, C, E])
	return s
}
