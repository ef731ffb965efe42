package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/goferry/goferry"
)

type Wallets = goferry.Service[Wallet, Command, Posted]

func routes(wallets *Wallets) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /wallets/{name}/deposit", submit[Deposit](wallets))
	mux.Handle("POST /wallets/{name}/withdraw", submit[Withdraw](wallets))
	mux.Handle("POST /wallets/{name}/transfer", submit[Transfer](wallets))
	mux.HandleFunc("GET /wallets/{name}", func(w http.ResponseWriter, r *http.Request) {
		wallet, _, err := wallets.State(r.Context(), r.PathValue("name"))
		respond(w, wallet, err)
	})
	mux.HandleFunc("GET /wallets/{name}/history", func(w http.ResponseWriter, r *http.Request) {
		before, err := strconv.ParseInt(cmp.Or(r.FormValue("before"), fmt.Sprint(goferry.End)), 10, 64)
		if err != nil {
			http.Error(w, "before must be an offset", http.StatusBadRequest)
			return
		}
		entries, err := wallets.HistoryBefore(r.Context(), r.PathValue("name"), before, 100)
		respond(w, entries, err)
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { respond(w, "ok", wallets.Live()) })
	return mux
}

func submit[C Command](wallets *Wallets) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var command C
		body := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4096))
		body.DisallowUnknownFields()
		if err := body.Decode(&command); err != nil {
			http.Error(w, "invalid body: "+err.Error(), http.StatusBadRequest)
			return
		}
		result, err := wallets.Submit(r.Context(), r.PathValue("name"), r.Header.Get("Idempotency-Key"), command)
		respond(w, result.Entry, err)
	}
}

func respond(w http.ResponseWriter, body any, err error) {
	switch _, rejected := errors.AsType[goferry.Rejection](err); {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body) // It fails only if the client is gone.
	case rejected:
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
	case errors.Is(err, goferry.ErrInvalid):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, goferry.ErrMismatch):
		http.Error(w, err.Error(), http.StatusConflict)
	case errors.Is(err, goferry.ErrTrimmed):
		http.Error(w, err.Error(), http.StatusGone)
	default: // The command may or may not have been committed.
		slog.Warn("request failed", "error", err)
		w.Header().Set("Retry-After", "1")
		http.Error(w, "retry with the same Idempotency-Key", http.StatusServiceUnavailable)
	}
}
