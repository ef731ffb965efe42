package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/failure"
)

func submit[C Command](wallets *goferry.Service[Wallet, Command, Event]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var command C
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4096)).Decode(&command); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second)
		defer cancel()

		result, err := wallets.Submit(ctx, r.PathValue("name"), r.Header.Get("Idempotency-Key"), command)

		switch _, rejected := errors.AsType[goferry.Rejection](err); {
		case err == nil:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(receiptOf(result.Entry)) // It fails only if the client is gone.
		case rejected:
			http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		case failure.IsBadInput(err):
			http.Error(w, err.Error(), http.StatusBadRequest)
		case errors.Is(err, goferry.ErrMismatch):
			http.Error(w, "this Idempotency-Key was used for another request", http.StatusConflict)
		default: // The command may or may not have been committed.
			log.Print(err)
			http.Error(w, "retry with the same Idempotency-Key", http.StatusServiceUnavailable)
		}
	}
}
