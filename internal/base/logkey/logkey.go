// Package logkey keeps a very long key, which a client may have chosen, from flooding the log.
package logkey

import (
	"log/slog"

	"github.com/goferry/goferry/failure"
)

// maxBytes is the length of the longest key that is logged whole. It is far more than errors quote, because an operator takes
// the key for a repair from the log.
const maxBytes = 4096

// Attr returns the attribute "key". A key whose text exceeds maxBytes is cut as by [failure.Quote].
func Attr(key any) slog.Attr { return slog.Any("key", lazyKey{key}) }

// lazyKey formats its key only for a record that is written.
type lazyKey struct{ key any }

// LogValue implements [slog.LogValuer].
func (k lazyKey) LogValue() slog.Value {
	value := slog.AnyValue(k.key).Resolve() // The key's own LogValue may hide a part of it.

	if text := value.String(); len(text) > maxBytes {
		return slog.StringValue(failure.Quote(text))
	}
	return value
}
