package service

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
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/schedule"
)

// Send is a goferry.Send.
type Send struct {
	To                     string
	Command                any
	At                     time.Time
	IfAccepted, IfRejected []any
}

// Route is goferry.Route. commands is the type of what rule sends.
func Route(name, service string, commands reflect.Type, rule func(m *Model, key string, row envelope.Row) ([]Send, error)) View {
	return View{Name: name, Kind: Routed, route: func(m *Model) route.Route {
		durable.CheckKind(service)
		view := envelope.RoutePrefix + name
		encoded := func(key string, row envelope.Row) (_ []route.Send, err error) {
			defer failure.Recover(&err)
			if !m.starts.due(view, row) {
				return nil, nil
			}
			sends, err := rule(m, key, row)
			if err != nil {
				return nil, err
			}
			return convertAll(sends, func(send Send) (route.Send, error) { return send.encode(m.Events) })
		}
		return route.Route{Name: name, Service: service, Commands: commands, Rule: encoded}
	}}
}

// encode validates s, and encodes all but its command.
func (s Send) encode(events Variants) (route.Send, error) {
	if s.At.Year() >= 9999 {
		return route.Send{}, fmt.Errorf("%w: Send.At is not before the year 9999", ErrInvalid)
	}
	accepted, acceptedErr := events.encodeReplies(s.IfAccepted)
	rejected, rejectedErr := events.encodeReplies(s.IfRejected)
	send := route.Send{To: s.To, Command: s.Command, At: s.At, IfAccepted: accepted, IfRejected: rejected}
	return send, cmp.Or(checkKey("destination", s.To), acceptedErr, rejectedErr)
}

// Routes returns the routes among the views.
func (m *Model) Routes() (routes []route.Route) {
	for _, view := range m.Views {
		if view.Kind == Routed {
			routes = append(routes, view.route(m))
		}
	}
	return routes
}

// startupTime is how long after Open a route waits for its destination without reporting a failure.
const startupTime = 5 * time.Second

func (s *Service) newRouter(db DB) *route.Router {
	opened, names := time.Now(), map[string]string{}
	for t, variant := range s.model.Commands.byType {
		names[route.TypeName(t)] = variant.name
	}
	return &route.Router{
		DB: db, Name: s.model.Name, Retry: s.model.Retry, Routes: s.model.Routes(), Cutoffs: map[string]int64{},
		Commands: s.model.CommandType, Variants: names, Submit: s.SubmitLetters, EncodeAny: encodeAny,
		Encode: func(command any) (_ envelope.Value, err error) {
			defer failure.Recover(&err)
			if t := s.model.CommandType; t.Kind() != reflect.Interface && reflect.TypeOf(command) != t { // Open has checked that it is assignable.
				command = reflect.ValueOf(command).Convert(t).Interface()
			}
			return s.model.Commands.encodeMail(command, messageLimit)
		},
		Open: func(namespace string) (envelope.Store, *route.Logs) {
			other := OpenStorage(db, namespace)
			return other.Store, other.Logs
		},
		Starting: func() bool { return time.Since(opened) < startupTime && !s.closing.Load() },
	}
}

// encodeAny encodes command as the only variant of an interface.
func encodeAny(command any) (_ envelope.Value, err error) {
	defer failure.Recover(&err)
	only, _ := newVariants("Definition.Commands", reflect.TypeFor[any](), map[string]any{route.TypeName(reflect.TypeOf(command)): command}, messageLimit)
	return only.encodeMail(command, messageLimit) // It fails for nil, as newVariants has.
}

// wireRoutes returns the views of the routes, and adds their couriers.
func (s *Service) wireRoutes() (views []envelope.View) {
	for _, r := range s.router.Routes {
		courier, view := s.router.Deliver(s.Store, r)
		s.couriers, views = append(s.couriers, courier), append(views, view)
	}
	return views
}

// wireTimers adds the timers as one more background view, if there are routes.
func (s *Service) wireTimers() {
	if len(s.router.Routes) > 0 {
		r, view := s.router.Timers()
		s.views, s.relays = append(s.views, view), append(s.relays, r)
		s.addSweeper(r.Sweeper, view.Name, Background)
	}
}

// checkRoutes keeps a new route from acting on the whole history by accident. A registered view has a
// checkpoint in every log, so one log tells. A route that was dropped is not new, and has a cutoff instead.
func (s *Service) checkRoutes(ctx context.Context) error {
	for _, view := range s.model.Views {
		if view.Kind != Routed || view.Since != nil {
			continue
		}
		log, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, s.anyLog)
		if err != nil {
			return fmt.Errorf("check the route %q: %w", view.Name, err)
		}
		if _, known := log.Mark(envelope.RoutePrefix + view.Name); log.Len == 0 || known {
			continue
		}

		dropped, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, func(ctx context.Context) (bool, error) {
			return facts.WasDropped(ctx, s.factsOf(s.model.Name).Store, view.checkpoint())
		})
		if err != nil {
			return fmt.Errorf("check the route %q: %w", view.Name, err)
		}
		if !dropped {
			return fmt.Errorf("the route %q is new, and the service has entries: set its start with Since", view.Name)
		}
	}
	return s.router.Check()
}

// anyLog returns the length and the checkpoints of some log, if there is one. It decodes nothing.
func (s Storage) anyLog(ctx context.Context) (envelope.Log, error) {
	for key, err := range s.Logs.Keys(ctx) {
		var log envelope.Log
		if err == nil {
			log, err = envelope.ReadMarks(ctx, s.Logs, key)
		}
		if err != nil || log.Len > 0 {
			return log, err
		}
	}
	return envelope.Log{}, nil
}
