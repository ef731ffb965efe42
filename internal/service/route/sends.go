package route

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// Stamp runs the rules for a row that is about to be committed. It stores their commands in the row's entry, with the
// names of all routes, even if they sent nothing. After an error the entry is unchanged.
func (r *Router) Stamp(key string, row envelope.Row) error {
	names := make([]string, len(r.Routes))
	var all []envelope.Send
	for i, route := range r.Routes {
		sends, err := r.runRule(route, key, row)
		if err != nil {
			return err
		}
		names[i] = route.Name
		all = append(all, sends...)
	}

	row.Entry.Routes = names
	row.Entry.Sends = all
	return nil
}

// runRule runs the rule of route for a row of key, and returns its commands in their stored form.
func (r *Router) runRule(route Route, key string, row envelope.Row) ([]envelope.Send, error) {
	sends, err := route.Rule(key, row)
	if err != nil {
		return nil, route.wrapError(err)
	}

	encoded := make([]envelope.Send, len(sends))
	for i, send := range sends {
		encoded[i], err = r.encode(route, send, time.UnixMicro(row.Entry.Time))
		if err != nil {
			return nil, route.wrapError(err)
		}
	}
	return encoded, nil
}

func (r Route) wrapError(cause error) error { return fmt.Errorf("the route %q: %w", r.Name, cause) }

// encode returns the stored form of s, which route sends for an entry with the time sentAt.
func (r *Router) encode(route Route, s Send, sentAt time.Time) (_ envelope.Send, err error) {
	encoded := envelope.Send{
		Route:      route.Name,
		Service:    route.Service,
		To:         s.To,
		IfAccepted: s.IfAccepted,
		IfRejected: s.IfRejected,
	}
	if !s.At.IsZero() {
		// The due time is rounded up to a second, so that no timer fires early. A due time in the past is raised to the
		// time of the sending entry, so that the timer's lag is measured from when it was sent.
		roundedUp := s.At.Add(time.Second - 1).Unix()
		encoded.Due = max(roundedUp, sentAt.Unix())
	}

	// Only the destination service knows the names under which its command types are stored. If that service is not open,
	// the command is stored under its Go type's name, which resolveCommand replaces during the delivery.
	encodeCommand := r.EncodeAny
	if to, err := r.find(route.Service); err == nil {
		encodeCommand = to.Encode
	}
	encoded.Command, err = encodeCommand(s.Command)
	return encoded, err
}

// TypeName returns the provisional envelope.Value.Type for a command of the Go type t. It is used while the destination
// service is not open. The delivery replaces it by the destination's own name for that type.
func TypeName(t reflect.Type) string {
	switch {
	case t != nil && t.Kind() == reflect.Pointer && t.Name() == "":
		return TypeName(t.Elem()) + "*"
	case t != nil && t.PkgPath() != "":
		return envelope.GoTypePrefix + t.PkgPath() + "." + t.Name()
	}
	return fmt.Sprint(envelope.GoTypePrefix, t)
}

// resolveCommand returns the command of s with its provisional [TypeName], if it has one, replaced by the destination
// service's own name for that type. A command of a type that the destination does not know keeps its TypeName. It then
// fails at the destination, where an operator can reject it.
func (r *Router) resolveCommand(s envelope.Send) (envelope.Value, error) {
	if !strings.HasPrefix(s.Command.Type, envelope.GoTypePrefix) {
		return s.Command, nil
	}

	to, err := r.find(s.Service)
	if err != nil {
		return s.Command, err
	}

	// A service whose commands are not an interface has no variants, and stores them with an empty name.
	name, known := to.Variants[s.Command.Type]
	if known || to.Commands.Kind() != reflect.Interface {
		return envelope.Value{Type: name, Data: s.Command.Data}, nil
	}
	return s.Command, nil
}

// routeLetters returns the letters for the commands that row stores for route. If the program that committed row did
// not have the route, row stores no such commands, and the route's rule runs now.
func (r *Router) routeLetters(route Route, key string, row envelope.Row) (_ []relay.Letter, err error) {
	sends, stored := row.Entry.SendsOf(route.Name)
	if !stored {
		sends, err = r.runRule(route, key, row)
		if err != nil {
			return nil, err
		}
	}

	letters := make([]relay.Letter, len(sends))
	for n, send := range sends {
		letters[n], err = r.letterOf(route, key, row, n, send)
		if err != nil {
			return nil, err
		}
	}
	return letters, nil
}

// letterOf returns the letter for the parameter send, which is the nth command of route for a row of key. The letter of
// a timer goes to the timing wheel, and any other to the command's destination.
func (r *Router) letterOf(
	route Route, key string, row envelope.Row, n int, send envelope.Send,
) (_ relay.Letter, err error) {
	isTimer := send.Due != 0
	c := command{ID: envelope.RoutedID(r.Name, route.Name, key, row, n, isTimer), From: key, Send: send}
	c.Cause = envelope.Cause{Offset: row.Pos, Time: row.Entry.Time}
	c.Command, err = r.resolveCommand(send)
	if err != nil {
		return relay.Letter{}, err
	}
	if !isTimer {
		return c.letterToDestination(), nil
	}

	// Before a timer fires, the sending key's log may be removed entirely (purged), and a new log reuses its offsets. So
	// the timer's reply needs the ID of the sending entry as well as its offset, to tell the two logs apart.
	c.Cause.ID = row.ID
	return c.letterToWheel()
}

// command is a routed command or a timer on its way. The timing wheel stores a timer as this type's JSON.
type command envelope.Timer

// letterToDestination returns the letter that submits c to its destination.
func (c command) letterToDestination() relay.Letter {
	return relay.Letter{
		Message:    envelope.Message{To: c.To, Command: c.Command, Cause: c.Cause},
		ID:         c.ID,
		From:       c.From,
		Service:    c.Service,
		IfAccepted: c.IfAccepted,
		IfRejected: c.IfRejected,
		// Letters with the same Queue are applied in order. Queue includes the service as well as the key, because
		// different builds of the program may send the same route to different services.
		Queue: c.Service + "/" + c.To,
	}
}
