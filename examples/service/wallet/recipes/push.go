package recipes

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/goferry/goferry"
)

// watchState calls send with the state of key, and again after each change, until an error occurs.
func watchState[S, C, E any](ctx context.Context, s *goferry.Service[S, C, E], key string, send func(S) error) error {
	state, next, err := s.State(ctx, key)
	if err != nil {
		return err
	}
	if err := send(state); err != nil {
		return err
	}

	for entry, err := range s.Follow(ctx, key, next) {
		if err != nil {
			return err
		}
		if entry.Offset < next {
			continue // The state that was sent includes it.
		}

		if state, next, err = s.State(ctx, key); err != nil {
			return err
		}
		if err := send(state); err != nil {
			return err
		}
	}

	return nil
}

// pushState returns a handler that streams the state of a key as server-sent events, until server shuts down.
//
// It gives each write a deadline, which works only if any middleware that wraps the ResponseWriter has an Unwrap method.
// Check that the user may see the key before you stream it.
func pushState[S, C, E any](server *http.Server, s *goferry.Service[S, C, E]) http.HandlerFunc {
	streams, endStreams := context.WithCancel(context.Background())
	server.RegisterOnShutdown(endStreams)

	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		stop := context.AfterFunc(streams, cancel)
		defer stop()

		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("X-Accel-Buffering", "no") // Otherwise nginx holds the events back.

		// Any error ends the response. The browser then reconnects, and gets the current state.
		err := watchState(ctx, s, r.PathValue("key"), func(state S) error { return writeEvent(w, state) })
		if ctx.Err() == nil {
			slog.Warn("a stream has ended", "error", err)
		}
	}
}

func writeEvent[S any](w http.ResponseWriter, state S) error {
	data, err := json.Marshal(state)
	if err != nil {
		return err
	}

	// A cancelled context does not interrupt a write to a browser that has stopped reading.
	response := http.NewResponseController(w)
	if err := response.SetWriteDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(w, "data: %s\n\n", data); err != nil {
		return err
	}
	if err := response.Flush(); err != nil {
		return err
	}

	return response.SetWriteDeadline(time.Time{}) // Under HTTP/2, the deadline would also end an idle stream.
}
