package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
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
func depositCent(ctx context.Context, handler http.Handler, id int) int {
	request := httptest.NewRequestWithContext(ctx, "POST", "/wallets/alice/deposit", strings.NewReader(`{"Cents": 1}`))
	request.Header.Set("Idempotency-Key", fmt.Sprint(id))
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	return response.Code
}

// clients arrive at a fixed rate however many are still waiting, and hang up after five seconds.
type clients struct {
	handler                    http.Handler
	running                    sync.WaitGroup
	lastID, served, turnedAway atomic.Int64
}

// arrive starts clients for a while. The counter that it returns is of those among them that fail.
func (c *clients) arrive(ctx context.Context, perSecond float64, lasts time.Duration) *atomic.Int64 {
	var failed atomic.Int64
	gap := time.Duration(float64(time.Second) / perSecond)

	for began := time.Now(); time.Since(began) < lasts; time.Sleep(gap) {
		c.running.Go(func() {
			ctx, hangUp := context.WithCancel(ctx)
			defer hangUp()
			defer time.AfterFunc(5*time.Second, hangUp).Stop()

			switch depositCent(ctx, c.handler, int(c.lastID.Add(1))) {
			case http.StatusOK:
				c.served.Add(1)
			case http.StatusTooManyRequests:
				c.turnedAway.Add(1)
				failed.Add(1)
			default:
				failed.Add(1)
			}
		})
	}
	return &failed
}

// One wallet, whose batches take a second, gets three times what it can take for twelve seconds.
func TestAHotWalletSurvivesASpike(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const capacity = 256 // deposits a second
		const usual, spike = 0.3 * capacity, 3 * capacity
		ctx := t.Context()
		c := clients{handler: limitedRoutes(t, time.Second)}

		c.arrive(ctx, usual, 2*time.Second)
		c.arrive(ctx, spike, 6*time.Second)
		c.served.Store(0)
		c.arrive(ctx, spike, 6*time.Second)
		if got := float64(c.served.Load()) / 6; got < 0.8*capacity {
			t.Errorf("got %.0f deposits a second late in the spike, want 80 %% of %d", got, capacity)
		}
		if c.turnedAway.Load() == 0 {
			t.Error("no client got the status 429")
		}

		c.arrive(ctx, usual, 30*time.Second)
		failed := c.arrive(ctx, usual, 3*time.Second)
		c.running.Wait()
		if got := failed.Load(); got > 0 {
			t.Errorf("got %d failures half a minute after the spike, want none", got)
		}
	})
}

func TestRequestsHaveADeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		handler := limitedRoutes(t, 2*deadline)
		if status := depositCent(t.Context(), handler, 0); status != http.StatusServiceUnavailable {
			t.Errorf("got the status %d from a commit that outlasts the deadline, want 503", status)
		}
	})
}
