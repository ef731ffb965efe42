package goferry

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
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/jsonvalue"
	"github.com/goferry/goferry/schedule"
)

// Definition describes a service with state S, commands C and events E. Create one with [Define],
// and set any fields before [Open]. Values are stored as JSON, under the rules of [codec.JSON].
type Definition[S, C, E any] struct {
	// Commands is required if C is an interface. It maps the stored name of each variant to any
	// value of that type. The name "" is for values that were stored while C was a concrete type.
	Commands map[string]C
	// Events is the same for E. Keep a variant and its fields for as long as a log contains it.
	Events map[string]E

	// Messages returns the commands that a new event of key sends to other keys. It must be pure.
	// It is called for compensations too, but not during a rebuild. Default none.
	Messages func(key string, event E) []Message[C, E]
	// Views are the read models and subscriptions. A new one starts at the first retained entry of
	// every key, unless it has [View.Since]. Default none.
	Views []View[E]

	// Version identifies the shape of S and the meaning of evolve. Raise it when either changes,
	// and never reuse a number. A key's state is then rebuilt from its events on first use, and
	// stored with its next entry. Builds with two versions can run side by side. Default 0.
	Version int
	// Migrate converts the JSON state of a lower version when the events needed for a rebuild were
	// trimmed. It must be pure. By default such keys fail with [ErrVersion].
	Migrate func(version int, state []byte) (S, error)
	// Retention removes old entries and IDs in the background. By default all are kept.
	Retention Retention

	// MaxCommandBytes limits the JSON of a command, including that of a [Message]. A larger one fails
	// with [ErrTooLarge] before decide runs, and is not stored. The default and maximum is 1 GiB,
	// which leaves only the limit of the database.
	MaxCommandBytes int
	// MaxStateBytes limits the JSON of a state in the same way: a command fails if it would grow the
	// state beyond it. A key whose state is already larger stays usable.
	MaxStateBytes int

	// Lanes configures batching and backpressure. Two defaults differ from those of package ferry:
	// MaxInFlight is 256, and Values is [ferry.NoValues]. A command weighs the bytes of its JSON, so
	// MaxWeight and MaxQueuedWeight also lower MaxCommandBytes.
	Lanes ferry.Config
	// Retry is the schedule for conflicts and transient store errors. The default is 20 retries
	// in about 3 seconds.
	Retry schedule.Schedule
	// Logger receives failures of batches and of background work. Default [slog.Default].
	Logger *slog.Logger
	// Instrument attaches telemetry, as otelferry.Instrument does. Open calls it before anything
	// runs, and Close calls stop unless that is nil. Default none.
	Instrument func(Pipeline) (stop func() error, err error)

	name   string
	decide func(S, C) ([]E, error)
	evolve func(S, E) S
	auditable[E]
}

// Define returns a definition whose data is stored under name: 1 to 64 ASCII letters, digits,
// dashes, dots and underscores. [Open] reports mistakes.
//
// decide returns the events of a command, which are committed atomically, or a [Rejection]. Any
// other error, or a panic, fails that command alone and stores nothing. evolve applies an event to
// the state, which starts as the zero S, and may modify the state in place. Each entry starts from the
// state as JSON restores it, however entries are batched: a number in an any is then a float64, and
// an empty map with omitempty is nil.
//
// Both functions run again on a retry, and concurrently for different keys, so they must have no
// side effects. evolve must also be deterministic. decide may read the clock or generate random
// values for its events; in a command, such values would make a retry an [ErrMismatch].
func Define[S, C, E any](name string, decide func(state S, command C) ([]E, error), evolve func(state S, event E) S) Definition[S, C, E] {
	return Definition[S, C, E]{name: name, decide: decide, evolve: evolve, auditable: envelope.NewAuditable(Definition[S, C, E].viewOf)}
}

func (d Definition[S, C, E]) withDefaults() Definition[S, C, E] {
	d.Logger = cmp.Or(d.Logger, slog.Default()).With("service", d.name)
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

// model is a valid definition with its codecs. It does no I/O.
type model[S, C, E any] struct {
	Definition[S, C, E]
	states    codec.Codec[S, []byte]
	preserved func(S) bool // reports whether states would decode the value unchanged
	commands  variants[C]
	events    variants[E]
	decode    decoder[E]
}

// newModel panics where the lower packages do: on an invalid name, and on types that lose data.
func newModel[S, C, E any](d Definition[S, C, E]) (*model[S, C, E], error) {
	switch {
	case d.decide == nil || d.evolve == nil:
		return nil, errors.New("decide or evolve is nil: pass both to Define")
	case d.Version < 0:
		return nil, errors.New("Definition.Version is negative")
	case d.MaxCommandBytes < 0 || d.MaxStateBytes < 0:
		return nil, errors.New("Definition.MaxCommandBytes or MaxStateBytes is negative")
	case reflect.TypeFor[S]().Kind() == reflect.Interface:
		return nil, fmt.Errorf("the state type %v is an interface", reflect.TypeFor[S]())
	}
	durable.CheckKind(d.name)
	commands, commandsErr := newVariants("Definition.Commands", d.Commands, d.commandLimit())
	events, eventsErr := newVariants("Definition.Events", d.Events, eventLimit)
	if err := errors.Join(commandsErr, eventsErr, checkViews(d.Views), d.Lanes.Validate()); err != nil {
		return nil, err
	}
	return &model[S, C, E]{d.withDefaults(), codec.JSONVariant(*new(S)), jsonvalue.Preserved[S](), commands, events, decoder[E]{events, commands.decodeOrRaw, new(Tracer)}}, nil
}
