package hint

import "context"

type serviceKey struct{}

type service struct {
	name  string
	value any
}

// WithService returns the context in which a service calls a batch subscription. value is its *goferry.Service.
func WithService(ctx context.Context, name string, value any) context.Context {
	return context.WithValue(ctx, serviceKey{}, service{name, value})
}

// Service returns the name that was given to [WithService], or "". A view needs it to keep apart the
// rows of services that have the same keys.
func Service(ctx context.Context) string {
	s, _ := ctx.Value(serviceKey{}).(service)
	return s.name
}

// ServiceAs returns the value that was given to [WithService], if it is a T. With an interface as T, a view need
// not know all type arguments of the service.
func ServiceAs[T any](ctx context.Context) (T, bool) {
	s, _ := ctx.Value(serviceKey{}).(service)
	value, ok := s.value.(T)
	return value, ok
}
