package postgres_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

// Deposit is an input. A negative amount is a withdrawal.
type Deposit struct {
	ID, Account string
	Cents       int64
}

// Wallet is the state of a key. It is a struct, so that it can get more fields.
type Wallet struct{ Balance int64 }

// Receipt is the row of an accepted deposit.
type Receipt struct{ Cents, Balance int64 }

func book(w Wallet, d Deposit) (next Wallet, row Receipt, rejection error) {
	if d.ID == "" {
		return w, Receipt{}, errors.New("the deposit has no ID")
	}
	if w.Balance+d.Cents < 0 {
		return w, Receipt{}, errors.New("insufficient funds")
	}
	w.Balance += d.Cents
	return w, Receipt{Cents: d.Cents, Balance: w.Balance}, nil
}

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{WriteThrough: true})

// An outbox behind an HTTP handler gets a deposit, its duplicate, an overdraft and an account that PostgreSQL cannot store.
func Example_outbox() {
	if err := exampleOutbox(context.Background(), os.Getenv("DATABASE_URL")); err != nil {
		fmt.Println(err)
	}

	// Output:
	// 200 {"Cents":500,"Balance":500}
	// 200 {"Cents":500,"Balance":500}
	// 422 insufficient funds
	// 400 the deposit cannot be stored
}

func exampleOutbox(ctx context.Context, address string) error {
	pool, err := pgxpool.New(ctx, address)
	if err != nil {
		return err
	}
	defer pool.Close()

	err = postgres.Migrate(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	db, err := postgres.Open(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	defer db.Close()

	engine := db.Kind("wallets")
	table := outbox.OnEngine[Receipt](engine)
	sweeper := outbox.NewSweeper(write, table)
	lanes := ferry.PerKey(ferry.Config{}, func(d Deposit) string { return d.Account }, write.Provide(table).Call)

	sweepCtx, stopSweeper := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() { sweeper.Run(sweepCtx) })
	defer sweeping.Wait()
	defer stopSweeper()

	mux := http.NewServeMux()
	mux.Handle("POST /wallets/{account}/deposits", depositHandler(lanes))

	// A real program runs an http.Server here, and shuts it down before it closes the lanes.
	sendDeposit(mux, "a", "/wallets/ann/deposits?cents=500")
	sendDeposit(mux, "a", "/wallets/ann/deposits?cents=500")
	sendDeposit(mux, "b", "/wallets/ann/deposits?cents=-900")
	sendDeposit(mux, "c", "/wallets/%00/deposits?cents=1")

	closeCtx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return lanes.Close(closeCtx)
}

func depositHandler(lanes *ferry.Ferry[string, Deposit, outbox.Outcome[Receipt]]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cents, err := strconv.ParseInt(r.FormValue("cents"), 10, 32)
		if err != nil {
			http.Error(w, "cents must be a 32-bit integer", http.StatusBadRequest)
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()

		outcome, err := lanes.Submit(ctx, Deposit{r.Header.Get("Idempotency-Key"), r.PathValue("account"), cents})
		switch {
		case failure.IsBadInput(err):
			http.Error(w, "the deposit cannot be stored", http.StatusBadRequest)
		case err != nil: // It may be booked all the same.
			slog.Warn("deposit failed", "error", err)
			http.Error(w, "retry with the same Idempotency-Key", http.StatusServiceUnavailable)
		case outcome.Result.Rejection != nil:
			http.Error(w, outcome.Result.Rejection.Error(), http.StatusUnprocessableEntity)
		default: // It is durable, whether Projected or Committed.
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(outcome.Result.Row)
		}
	}
}

func sendDeposit(handler http.Handler, id, target string) {
	request := httptest.NewRequest("POST", target, nil)
	request.Header.Set("Idempotency-Key", id)

	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	fmt.Print(response.Code, " ", response.Body)
}
