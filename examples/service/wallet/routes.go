package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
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
	mux.HandleFunc("GET /wallets/{name}/requests/{id}", func(w http.ResponseWriter, r *http.Request) {
		entry, found, err := wallets.Lookup(r.Context(), r.PathValue("name"), r.PathValue("id"))
		if err == nil && !found {
			http.NotFound(w, r)
			return
		}
		respond(w, entry, err)
	})
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { respond(w, "ok", wallets.Live()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		// Any key shows whether the database responds. Health is for alerts: one bad key can fail it in every instance.
		_, _, err := wallets.State(r.Context(), "readyz")
		respond(w, "ok", errors.Join(err, wallets.Live()))
	})
	mux.Handle("GET /metrics", promhttp.Handler())
	return withDeadline(mux)
}

// deadline bounds each request. Keep it at or below the timeout of your clients.
const deadline = 5 * time.Second

// withDeadline gives each request a deadline. Without one, the service learns that a client has little
// time left only when the client hangs up.
func withDeadline(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), deadline)
		defer cancel()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

func submit[C Command](wallets *Wallets) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		command, err := parse[C](http.MaxBytesReader(w, r.Body, 4096))
		if err != nil {
			http.Error(w, "invalid body: "+err.Error(), http.StatusBadRequest)
			return
		}
		result, err := wallets.Submit(r.Context(), r.PathValue("name"), r.Header.Get("Idempotency-Key"), command)
		respond(w, result.Entry, err)
	}
}

// parse refuses an incomplete command. Decide would reject it, and that uses up the Idempotency-Key.
func parse[C Command](body io.Reader) (command C, err error) {
	data, err := io.ReadAll(body)
	if err != nil {
		return command, err
	}
	var given struct{ Cents, To any }
	strict := json.NewDecoder(bytes.NewReader(data))
	strict.DisallowUnknownFields()
	err = cmp.Or(json.Unmarshal(data, &given), strict.Decode(&command)) // Only Unmarshal refuses trailing text.
	switch _, transfer := any(command).(Transfer); {
	case err != nil:
	case given.Cents == nil:
		err = errors.New("the field Cents is missing")
	case transfer && given.To == nil:
		err = errors.New("the field To is missing")
	}
	return command, err
}

func respond(w http.ResponseWriter, body any, err error) {
	_, submitted := errors.AsType[*ferry.Error](err)
	badQuery := !submitted && errors.Is(err, goferry.ErrInvalid)

	switch _, rejected := errors.AsType[goferry.Rejection](err); {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body) // It fails only if the client is gone.
	case rejected:
		http.Error(w, err.Error(), http.StatusUnprocessableEntity)
	case failure.IsBadInput(err), badQuery:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, goferry.ErrMismatch):
		http.Error(w, err.Error(), http.StatusConflict)
	case errors.Is(err, goferry.ErrTrimmed):
		http.Error(w, err.Error(), http.StatusGone)
	case errors.Is(err, ferry.ErrOverloaded): // The service logs these, once a second.
		w.Header().Set("Retry-After", "1")
		http.Error(w, "overloaded: retry with the same Idempotency-Key", http.StatusTooManyRequests)
	default: // The command may or may not have been committed.
		slog.Warn("request failed", "error", err)
		w.Header().Set("Retry-After", "1")
		http.Error(w, "retry with the same Idempotency-Key", http.StatusServiceUnavailable)
	}
}
