package hint

import "context"

type serviceKey struct{}

// WithService returns the context in which the service with that name calls a batch subscription.
func WithService(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, serviceKey{}, name)
}

// Service returns the name that was given to [WithService], or "". A view needs it to keep apart the
// rows of services that have the same keys.
func Service(ctx context.Context) string {
	name, _ := ctx.Value(serviceKey{}).(string)
	return name
}
