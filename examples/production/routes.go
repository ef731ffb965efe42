package main

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/goferry/goferry/failure"
)

func routes(wallets *Wallets) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /wallets/{account}/deposits", depositHandler(wallets))
	mux.Handle("GET /metrics", promhttp.Handler())

	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		if err := wallets.Live(); err != nil {
			http.Error(w, "the outbox is stuck", http.StatusServiceUnavailable)
		}
	})

	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
		defer cancel()

		if _, err := wallets.State(ctx, "probe"); err != nil { // The key need not exist.
			http.Error(w, "the store cannot be read", http.StatusServiceUnavailable)
		}
	})
	return mux
}

func depositHandler(wallets *Wallets) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cents, err := strconv.ParseInt(r.FormValue("cents"), 10, 32)
		if err != nil {
			http.Error(w, "cents must be a 32-bit integer", http.StatusBadRequest)
			return
		}
		deposit := Deposit{ID: r.Header.Get("Idempotency-Key"), Account: r.PathValue("account"), Cents: cents}

		ctx, cancel := context.WithTimeout(r.Context(), deadline)
		defer cancel()

		outcome, err := wallets.Submit(ctx, deposit)
		switch {
		case failure.IsBadInput(err):
			http.Error(w, "bad account or Idempotency-Key", http.StatusBadRequest)
		case err != nil: // It may be applied all the same.
			http.Error(w, "retry with the same Idempotency-Key", http.StatusServiceUnavailable)
		case outcome.Result.Rejection != nil:
			http.Error(w, outcome.Result.Rejection.Error(), http.StatusUnprocessableEntity)
		case outcome.Result.Row.Cents != cents:
			http.Error(w, "this Idempotency-Key was used for another deposit", http.StatusConflict)
		default:
			fmt.Fprintln(w, "balance:", outcome.Result.Row.Balance)
		}
	}
}
