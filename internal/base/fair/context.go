package fair

import "context"

// A service's relay and the projected.Sweeper that it runs on cooperate in ways that the sweeper's API does not offer.
// Two context values carry that: [Options] go from the service to the sweeper's Run, and a [Visit] goes from the sweeper
// to each of the relay's visits.

// Options change how a sweeper hands out its slots, and whether it registers its views.
type Options struct {
	// StartsEarly promises that every visit uses [Visit].AwaitSlot, so that the sweeper may start visits early.
	StartsEarly bool
	// Yielding is [Slots].Yielding for the sweeper's slots.
	Yielding func() bool
	// MaxVisits, unless it is zero, strictly limits the visits of all queues together. A visit counts until it ends or
	// calls [Visit].Finish, and none starts early.
	MaxVisits int
	// SkipsRegistration keeps the sweeper from registering the views that it lists. A service decides that itself: it
	// lists messages that it does not send, and a dropped route must not return without a new cutoff.
	SkipsRegistration bool
}

// optionsKey includes the sweeper, because a visit may run another sweeper with its own context.
type optionsKey[S comparable] struct{ sweeper S }

// WithOptions returns the context for the Run of sweeper.
func WithOptions[S comparable](ctx context.Context, sweeper S, options Options) context.Context {
	return context.WithValue(ctx, optionsKey[S]{sweeper}, options)
}

// OptionsOf returns the options of [WithOptions] for sweeper, or the zero value.
func OptionsOf[S comparable](ctx context.Context, sweeper S) Options {
	options, _ := ctx.Value(optionsKey[S]{sweeper}).(Options)
	return options
}

// Visit lets a visit take its slot late, and give it up early.
type Visit struct {
	// AwaitSlot is nil unless the visit has started early. It blocks until the visit has its slot, and may be called once.
	// If it returns false, ctx has ended or the wait was too long, and the visit must end without doing its work.
	AwaitSlot func(ctx context.Context) bool
	// Finish calls [Slots.Finish] for the visit's slot. It is nil if the visit keeps its slot to the end.
	Finish func()
}

type visitKey struct{}

// WithVisit returns the context for a visit.
func WithVisit(ctx context.Context, visit Visit) context.Context {
	return context.WithValue(ctx, visitKey{}, visit)
}

// VisitOf returns the visit of [WithVisit], or the zero value.
func VisitOf(ctx context.Context) Visit {
	visit, _ := ctx.Value(visitKey{}).(Visit)
	return visit
}
