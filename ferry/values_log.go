package ferry

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
)

// mixedValue describes a context value in which the callers of a batch differ. It has only types, because the value may
// be a secret, and because a program has few types.
type mixedValue struct{ key, value reflect.Type }

func newMixedValue(key, value any) mixedValue {
	return mixedValue{reflect.TypeOf(key), reflect.TypeOf(value)}
}

// isExpected reports whether the callers of a healthy program differ in this value, so that a warning would not help. That is
// so for goferry's own values, and for the spans of tracers, which are known by their names, such as recordingSpan.
func (m mixedValue) isExpected() bool {
	isOwn := m.key != nil && strings.HasPrefix(pointee(m.key).PkgPath(), "github.com/goferry/goferry/")
	isSpan := strings.HasSuffix(strings.ToLower(pointee(m.value).Name()), "span")
	return isOwn || isSpan
}

// pointee returns the type that t points to, or t if it is no pointer.
func pointee(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// warnOfMixedValues logs those of the values that f has not logged yet. ctx is the context of the call.
//
// sharedValues.Value cannot log them, because a log handler may call it while holding its own lock.
func (f *core[K, I, O]) warnOfMixedValues(ctx context.Context, values []mixedValue) {
	for _, mixed := range values {
		if _, warned := f.warnedOf.LoadOrStore(mixed, true); !warned {
			mixed.warn(ctx)
		}
	}
}

func (m mixedValue) warn(ctx context.Context) {
	ignorePanic(func() {
		slog.WarnContext(ctx, "ferry: a call of Keyless or Lookup got nil for a context value in which its callers differ; "+
			"if the call needs that value, put it into the input, and otherwise set Config.Values",
			"key_type", fmt.Sprint(m.key), "value_type", fmt.Sprint(m.value))
	})
}
