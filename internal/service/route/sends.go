package route

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// Stamp runs the rules for a row that is about to be committed, and stores their result in its entry.
// After an error the entry is unchanged.
func (r *Router) Stamp(key string, row envelope.Row) error {
	names, all := make([]string, len(r.Routes)), []envelope.Send(nil)
	for i, route := range r.Routes {
		sends, err := r.run(route, key, row)
		if err != nil {
			return err
		}
		names[i], all = route.Name, append(all, sends...)
	}
	row.Entry.Routes, row.Entry.Sends = names, all
	return nil
}

// run returns the encoded result of the rule of route.
func (r *Router) run(route Route, key string, row envelope.Row) ([]envelope.Send, error) {
	sends, err := route.Rule(key, row)
	encoded := make([]envelope.Send, len(sends))
	for n := 0; n < len(sends) && err == nil; n++ {
		encoded[n], err = r.encode(route, sends[n], time.UnixMicro(row.Entry.Time))
	}
	if err != nil {
		return nil, fmt.Errorf("the route %q: %w", route.Name, err)
	}
	return encoded, nil
}

func (r *Router) encode(route Route, s Send, sent time.Time) (_ envelope.Send, err error) {
	encoded := envelope.Send{Route: route.Name, Service: route.Service, To: s.To, IfAccepted: s.IfAccepted, IfRejected: s.IfRejected}
	if !s.At.IsZero() { // It is rounded up, and not before the entry, so that lag is measured from there.
		encoded.Due = max(s.At.Add(time.Second-1).Unix(), sent.Unix())
	}
	encode := r.EncodeAny
	if to, err := r.find(route.Service); err == nil {
		encode = to.Encode
	}
	encoded.Command, err = encode(s.Command)
	return encoded, err
}

// TypeName is the stored Type of a command of type t until its destination names the variant.
func TypeName(t reflect.Type) string {
	if t != nil && t.Kind() == reflect.Pointer && t.Name() == "" {
		return TypeName(t.Elem()) + "*"
	} else if t != nil && t.PkgPath() != "" {
		return envelope.GoTypePrefix + t.PkgPath() + "." + t.Name()
	}
	return fmt.Sprint(envelope.GoTypePrefix, t)
}

// resolve returns the command of s with the name of its variant. An unknown one keeps its [TypeName],
// and fails at its destination, where an operator can reject it.
func (r *Router) resolve(s envelope.Send) (envelope.Value, error) {
	if !strings.HasPrefix(s.Command.Type, envelope.GoTypePrefix) {
		return s.Command, nil
	}
	to, err := r.find(s.Service)
	if err != nil {
		return s.Command, err
	}
	if name, ok := to.Variants[s.Command.Type]; ok || to.Commands.Kind() != reflect.Interface {
		return envelope.Value{Type: name, Data: s.Command.Data}, nil
	}
	return s.Command, nil
}

// letters returns those of the commands that row stores for route, or else those of its rule.
func (r *Router) letters(route Route, key string, row envelope.Row) (_ []relay.Letter, err error) {
	if row.Entry.Time < r.Cutoffs[route.Name] { // It may have been delivered, and its IDs forgotten.
		return nil, nil
	}

	sends, stored := row.Entry.SendsOf(route.Name)
	if !stored {
		sends, err = r.run(route, key, row)
	}
	letters := make([]relay.Letter, len(sends))
	for n := 0; n < len(sends) && err == nil; n++ {
		c := command{ID: envelope.RoutedID(r.Name, route.Name, key, row, n, sends[n].Due != 0), From: key, Send: sends[n]}
		c.Cause = envelope.Cause{Offset: row.Pos, Time: row.Entry.Time}
		if c.Command, err = r.resolve(c.Send); err == nil && c.Due != 0 {
			c.Cause.ID = row.ID
			letters[n], err = c.scheduled()
		} else {
			letters[n] = c.letter()
		}
	}
	if err != nil {
		return nil, err
	}
	return letters, nil
}

// command is a routed command or a timer on its way.
type command envelope.Timer

func (c command) letter() relay.Letter {
	return relay.Letter{
		Message: envelope.Message{To: c.To, Command: c.Command, Cause: c.Cause},
		ID:      c.ID, From: c.From, Service: c.Service, IfAccepted: c.IfAccepted, IfRejected: c.IfRejected,
		Queue: c.Service + "/" + c.To, // Builds may differ in the service of a route.
	}
}
