package service

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/pipeline/deepcopy"
	"github.com/goferry/goferry/internal/pipeline/jsonvalue"
	"github.com/goferry/goferry/schedule"
)

// Definition is a goferry.Definition without its type parameters. Its functions get only values of the
// types that it names.
type Definition struct {
	Name                              string
	StateType, CommandType, EventType reflect.Type
	CommandVariants, EventVariants    map[string]any // samples by name, if the type is an interface

	Decide func(state, command any) (events []any, err error)
	Evolve func(state, event any) any
	// RejectionOf returns the text of the goferry.Rejection in err, if there is one.
	RejectionOf func(err error) (string, bool)

	// The remaining fields are optional, and mean what those of goferry.Definition do.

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

func (d Definition) withDefaults() Definition {
	d.Logger = cmp.Or(d.Logger, slog.Default()).With("service", d.Name)
	d.Lanes.Observer = ferry.Observers(d.Lanes.Observer, ferry.LogObserver(d.Logger))
	if d.Lanes.MaxInFlight == 0 {
		d.Lanes.MaxInFlight = 256 // Stores group the commits of many keys.
		// A MaxInFlight of the user's may protect the store, so it stays strict unless StallAfter is set too.
		d.Lanes.StallAfter = cmp.Or(d.Lanes.StallAfter, 250*time.Millisecond)
	}
	if d.Lanes.Values == nil {
		d.Lanes.Values = ferry.NoValues
	}
	if d.Retry.IsZero() {
		d.Retry = schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(20))
	}
	return d
}

// Model is a valid definition with its defaults and codecs. It does no I/O, and does not change once
// its service is open.
type Model struct {
	Definition
	Commands, Events Variants

	zero      any // the state of an unused key
	states    codec.Codec[any, []byte]
	preserved func(state any) bool // reports whether states would decode the value unchanged
	flat      bool                 // Copies of a state share no mutable memory.
	tracer    Tracer
	starts    starts // Open replaces those of the definition with the stored ones.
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
	commands, commandsErr := newVariants("Definition.Commands", d.CommandType, d.CommandVariants, d.commandLimit())
	events, eventsErr := newVariants("Definition.Events", d.EventType, d.EventVariants, eventLimit)
	if err := errors.Join(commandsErr, eventsErr, checkViews(d.Views), d.Lanes.Validate()); err != nil {
		return nil, err
	}
	zero := reflect.Zero(d.StateType).Interface()
	return &Model{
		Definition: d.withDefaults(), Commands: commands, Events: events, starts: startsOf(d.Views),
		zero: zero, states: codec.JSONVariant(zero), preserved: jsonvalue.Preserved(d.StateType), flat: deepcopy.IsFlat(d.StateType),
	}, nil
}
