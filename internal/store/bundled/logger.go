package bundled

import (
	"log/slog"

	"github.com/goferry/goferry/backends/durable"
)

// Logging is an engine that warns of what its requests meet.
type Logging interface {
	// LoggingTo returns an engine for the same data, whose requests warn through log. It changes nothing for other users of
	// the receiver, with whom it shares the limits on repeating a warning.
	LoggingTo(log *slog.Logger) durable.Engine
}
