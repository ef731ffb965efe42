package fair

import "context"

// IsYielding reports whether s.Yielding is set, and returns true.
func (s *Slots) IsYielding() bool { return s.Yielding != nil && s.Yielding() }

type yieldingKey[S comparable] struct{ sweeper S }

// WithYielding is for the Run of a sweeper. It supplies [Slots].Yielding for the sweeper's slots.
func WithYielding[S comparable](ctx context.Context, sweeper S, yielding func() bool) context.Context {
	return context.WithValue(ctx, yieldingKey[S]{sweeper}, yielding)
}

// YieldingOf returns the function of [WithYielding] for the sweeper, or nil.
func YieldingOf[S comparable](ctx context.Context, sweeper S) func() bool {
	yielding, _ := ctx.Value(yieldingKey[S]{sweeper}).(func() bool)
	return yielding
}
