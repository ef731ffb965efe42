package main

import (
	"context"
	"net/http"
	"time"

	"github.com/goferry/goferry/ferry"
)

// deadline bounds each request. Keep it at or below the timeout of your clients.
const deadline = 5 * time.Second

// limits keep the service useful under overload. docs/lanes.md derives them from the deadline.
var limits = ferry.Config{
	// What one wallet finishes in two fifths of the deadline: two batches, if each takes up to a second.
	MaxQueuedPerKey: 512,
	// What the database finishes in a fifth of the deadline. Lower it if yours manages fewer batches a second.
	MaxInFlight: 256,
	// A service that sets MaxInFlight works around stuck wallets only if it sets this too.
	StallAfter: 250 * time.Millisecond,
}

// withDeadline gives each request a deadline. Without one, the service learns that a client has little
// time left only when the client hangs up.
func withDeadline(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), deadline)
		defer cancel()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}
