package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/testenv/traffic"
)

// limitedRoutes returns the routes of a wallet with its limits, on a database whose commits take so long.
func limitedRoutes(t *testing.T, commit time.Duration) http.Handler {
	slow := faults.New(faults.Plan{Commit: faults.Mix{Latency: faults.Latency{Min: commit, Max: commit}}})
	wallet := definition()
	wallet.Lanes = limits
	wallet.Logger = slog.New(slog.DiscardHandler)
	return routes(openWallets(t, goferry.WithFaults(goferry.Memory(), slow), wallet))
}

// depositCent returns the status of a deposit.
func depositCent(ctx context.Context, handler http.Handler, wallet, id int) int {
	request := httptest.NewRequestWithContext(ctx, "POST", fmt.Sprintf("/wallets/%d/deposit", wallet), strings.NewReader(`{"Cents": 1}`))
	request.Header.Set("Idempotency-Key", fmt.Sprint(id))
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	return response.Code
}

// L121: one wallet, whose batches take a second, gets three times what it can take.
func TestAHotWalletSurvivesASpike(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		handler := limitedRoutes(t, time.Second)
		load := traffic.Load{Capacity: 256, Base: 0.3, Spike: 3, SpikeLasts: 12 * time.Second, Keys: 1, Callers: traffic.HangingUp}

		var turnedAway atomic.Int64
		got := load.Run(func(ctx context.Context, wallet, id int) error {
			status := depositCent(ctx, handler, wallet, id)
			if status == http.StatusTooManyRequests {
				turnedAway.Add(1)
			}
			if status != http.StatusOK {
				return errors.New(http.StatusText(status))
			}
			return nil
		})

		if got.InSpike < 0.8 || got.Recovered < 1 || turnedAway.Load() == 0 {
			t.Errorf("got %+v and %d times 429, want 0.8 of the capacity, a full recovery and some 429", got, turnedAway.Load())
		}
	})
}

func TestRequestsHaveADeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		handler := limitedRoutes(t, 2*deadline)
		if status := depositCent(t.Context(), handler, 0, 0); status != http.StatusServiceUnavailable {
			t.Errorf("got the status %d from a commit that outlasts the deadline, want 503", status)
		}
	})
}
