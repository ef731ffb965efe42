package service

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/jsonvalue"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/schedule"
)

// Definition describes a service, as a goferry.Definition does, but without type parameters. Its functions get
// only values of StateType, CommandType and EventType.
type Definition struct {
	// Name is the namespace of the service's logs, and the name by which routes reach it.
	Name string
	// StateType, CommandType and EventType are the type arguments of the goferry.Definition. The state type must
	// not be an interface.
	StateType, CommandType, EventType reflect.Type
	// CommandVariants and EventVariants are set if CommandType or EventType is an interface. They map the stored name
	// of each concrete type to a sample value of that type.
	CommandVariants, EventVariants map[string]any

	// Decide returns the events of a command, or an error, which may be a rejection. It runs again on each retry.
	Decide func(state, command any) (events []any, err error)
	// Evolve applies one event to the state. It may modify the state in place.
	Evolve func(state, event any) any
	// RejectionOf returns the text of the goferry.Rejection in err, if there is one.
	RejectionOf func(err error) (string, bool)

	// The remaining fields are optional. goferry.Definition documents them under the same names.

	Messages                       func(key string, event any) []Message
	Views                          []View
	Version                        int
	Migrate                        func(version int, state []byte) (any, error)
	Retention                      Retention
	Finished                       func(state any) bool
	MaxCommandBytes, MaxStateBytes int
	Lanes                          ferry.Config
	Retry                          schedule.Schedule
	Logger                         *slog.Logger
	Instrument                     func(Pipeline) (stop func() error, err error)
}

// withDefaults returns d with the defaults of a service in its unset fields, and with lanes that report to
// its logger.
func (d Definition) withDefaults() Definition {
	d.Logger = cmp.Or(d.Logger, slog.Default()).With("service", d.Name)

	d.Lanes.Observer = ferry.Observers(d.Lanes.Observer, ferry.LogObserver(d.Logger))
	d.Lanes = lanedefaults.ForBundledStore(d.Lanes)

	if d.Retry.IsZero() {
		// These are 20 retries in about three seconds.
		backoff := schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).Jittered()
		d.Retry = backoff.And(schedule.Recurs(20))
	}
	return d
}

// Model is a valid definition with its defaults and codecs. It does no I/O, and does not change once
// its service is open.
//
// Packages audit and servicesim also use a Model without a service, to encode and decode as the service would.
type Model struct {
	Definition
	// Commands and Events encode and decode the values of CommandType and EventType.
	Commands, Events Variants

	zero      any // the state of a key without events
	states    codec.Codec[any, []byte]
	preserved func(state any) bool // reports whether encoding and decoding would leave a state unchanged
	flat      bool                 // Copies of a state share no mutable memory.

	zeroForms func() []envelope.JSON // calls findZeroForms once

	tracer Tracer // set through Pipeline.Trace
	starts starts // the Since times of the views: from the definition, until Open replaces them with the stored ones
}

// NewModel validates d. It panics where the lower packages do: on an invalid name, and on types that lose data.
func NewModel(d Definition) (*Model, error) {
	switch {
	case d.Decide == nil || d.Evolve == nil:
		return nil, errors.New("decide or evolve is nil: pass both to Define")
	case d.Version < 0:
		return nil, errors.New("Definition.Version is negative")
	case d.MaxCommandBytes < 0 || d.MaxStateBytes < 0:
		return nil, errors.New("Definition.MaxCommandBytes or MaxStateBytes is negative")
	case d.StateType.Kind() == reflect.Interface:
		return nil, fmt.Errorf("the state type %v is an interface", d.StateType)
	}
	durable.CheckKind(d.Name)

	// These checks are independent, so report all their errors at once.
	commands, commandsErr := newVariants("Definition.Commands", d.CommandType, d.CommandVariants, d.commandLimit())
	events, eventsErr := newVariants("Definition.Events", d.EventType, d.EventVariants, eventLimit)
	if err := errors.Join(commandsErr, eventsErr, checkViews(d.Views), d.Lanes.Validate()); err != nil {
		return nil, err
	}

	zero := reflect.Zero(d.StateType).Interface()
	m := &Model{
		Definition: d.withDefaults(),
		Commands:   commands,
		Events:     events,
		zero:       zero,
		states:     codec.JSONVariant(zero),
		preserved:  jsonvalue.Preserved(d.StateType),
		flat:       deepcopy.IsFlat(d.StateType),
		starts:     startsOf(d.Views),
	}
	m.zeroForms = sync.OnceValue(m.findZeroForms)
	return m, nil
}
