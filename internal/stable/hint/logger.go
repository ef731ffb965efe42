package hint

import "log/slog"

// Logging is an engine that warns of what its requests meet. Engine is durable.Engine. Find it with a type assertion, because
// the copy would lack any wrapper.
type Logging[Engine any] interface {
	// LoggingTo returns an engine for the same data, whose requests warn through log. It changes nothing for other users of
	// the receiver, with whom it shares the limits on repeating a warning.
	LoggingTo(log *slog.Logger) Engine
}
