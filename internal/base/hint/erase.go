package hint

import "context"

type erasingKey struct{}

// WithErasing returns a context for writes whose removed data must also leave the database's files. An engine with
// bundled.Traits.FinishesScrubs stores that duty with each such write, in case the caller does not reach its scrub.
func WithErasing(ctx context.Context) context.Context {
	return context.WithValue(ctx, erasingKey{}, true)
}

// IsErasing reports whether ctx comes from [WithErasing].
func IsErasing(ctx context.Context) bool { return ctx.Value(erasingKey{}) != nil }
