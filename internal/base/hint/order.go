package hint

import "context"

type anyOrderKey struct{}

// InAnyOrder returns the context for a call of an engine's Rows whose caller does not rely on their order.
func InAnyOrder(ctx context.Context) context.Context {
	return context.WithValue(ctx, anyOrderKey{}, true)
}

// AllowsAnyOrder reports whether ctx comes from [InAnyOrder].
func AllowsAnyOrder(ctx context.Context) bool { return ctx.Value(anyOrderKey{}) != nil }
