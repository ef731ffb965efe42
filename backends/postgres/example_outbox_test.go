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
	"github.com/goferry/goferry/outbox"
)

// Deposit is an input. A negative amount is a withdrawal.
type Deposit struct {
	ID, Account string
	Cents       int64
	Time        time.Time // The step is pure, so it reads no clock.
}

// Wallet is the state of a key. It is a struct, so that it can get more fields.
type Wallet struct{ Balance int64 }

// Receipt is the row of an accepted deposit.
type Receipt struct {
	Cents, Balance int64
	Time           time.Time
}

func book(w Wallet, d Deposit) (next Wallet, row Receipt, rejection error) {
	if w.Balance+d.Cents < 0 {
		return w, Receipt{}, errors.New("insufficient funds")
	}
	w.Balance += d.Cents
	return w, Receipt{Cents: d.Cents, Balance: w.Balance, Time: d.Time}, nil
}

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{})

// now stands in for time.Now, so that the output is always the same.
func now() time.Time { return time.Date(2030, 5, 1, 9, 0, 0, 0, time.UTC) }

// An outbox behind an HTTP handler gets a deposit, its duplicate, another amount under the same ID, an overdraft and an
// account that PostgreSQL cannot store. It also serves the balance and a statement in pages, and expires receipts
// after 90 days.
func Example_outbox() {
	if err := exampleOutbox(context.Background(), os.Getenv("DATABASE_URL")); err != nil {
		fmt.Println(err)
	}

	// Output:
	// 200 {"Cents":500,"Balance":500,"Time":"2030-05-01T09:00:00Z"}
	// 200 {"Cents":500,"Balance":500,"Time":"2030-05-01T09:00:00Z"}
	// 409 this Idempotency-Key was used for another deposit
	// 422 insufficient funds
	// 400 the deposit cannot be stored
	// 200 {"Balance":500}
	// 200 {"entries":[{"id":"a","row":{"Cents":500,"Balance":500,"Time":"2030-05-01T09:00:00Z"}}],"next":""}
	// 400 bad account or cursor
	// expired: 1 <nil>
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

	// The build can take long, and everything works without the index.
	indexCtx, stopIndexing := context.WithCancel(context.Background())
	var indexing sync.WaitGroup
	indexing.Go(func() {
		err := table.CreateIndex(indexCtx)
		if err != nil && indexCtx.Err() == nil {
			slog.Warn("building the index failed", "error", err)
		}
	})
	defer indexing.Wait()
	defer stopIndexing()

	wallets, err := outbox.Open(write, table, func(d Deposit) string { return d.Account }, outbox.Options{})
	if err != nil {
		return err
	}

	mux := http.NewServeMux()
	mux.Handle("POST /wallets/{account}/deposits", depositHandler(wallets))
	mux.Handle("GET /wallets/{account}", balanceHandler(wallets))
	mux.Handle("GET /wallets/{account}/statement", statementHandler(table))

	// A real program runs an http.Server here, and shuts it down before it closes the outbox.
	sendDeposit(mux, "a", "/wallets/ann/deposits?cents=500")
	sendDeposit(mux, "a", "/wallets/ann/deposits?cents=500")
	sendDeposit(mux, "a", "/wallets/ann/deposits?cents=900")
	sendDeposit(mux, "b", "/wallets/ann/deposits?cents=-900")
	sendDeposit(mux, "c", "/wallets/%00/deposits?cents=1")
	printResponse(mux, httptest.NewRequest("GET", "/wallets/ann", nil))
	printResponse(mux, httptest.NewRequest("GET", "/wallets/ann/statement", nil))
	printResponse(mux, httptest.NewRequest("GET", "/wallets/ann/statement?cursor=nonsense", nil))

	// A real program does this once a day.
	removed, err := expireReceipts(ctx, table, now().AddDate(0, 0, 91))
	fmt.Println("expired:", removed, err)

	closeCtx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return wallets.Close(closeCtx)
}

func depositHandler(wallets *outbox.Outbox[Wallet, Deposit, Receipt]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cents, err := strconv.ParseInt(r.FormValue("cents"), 10, 32)
		if err != nil {
			http.Error(w, "cents must be a 32-bit integer", http.StatusBadRequest)
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()

		outcome, err := wallets.Submit(ctx, Deposit{r.Header.Get("Idempotency-Key"), r.PathValue("account"), cents, now()})
		switch {
		case failure.IsBadInput(err):
			http.Error(w, "the deposit cannot be stored", http.StatusBadRequest)
		case err != nil: // It may be applied all the same.
			slog.Warn("deposit failed", "error", err)
			http.Error(w, "retry with the same Idempotency-Key", http.StatusServiceUnavailable)
		case outcome.Result.Rejection != nil:
			http.Error(w, outcome.Result.Rejection.Error(), http.StatusUnprocessableEntity)
		case outcome.Result.Row.Cents != cents: // Not the time, which differs in a retry.
			http.Error(w, "this Idempotency-Key was used for another deposit", http.StatusConflict)
		default: // It is durable.
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(outcome.Result.Row)
		}
	}
}

func balanceHandler(wallets *outbox.Outbox[Wallet, Deposit, Receipt]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		defer cancel()

		wallet, err := wallets.State(ctx, r.PathValue("account"))
		switch {
		case failure.IsBadInput(err):
			http.Error(w, "bad account", http.StatusBadRequest)
		case err != nil:
			slog.Warn("reading the balance failed", "error", err)
			http.Error(w, "retry later", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(wallet)
		}
	}
}

// statementHandler serves the latest 20 receipts. For older ones, the client passes "next" as the cursor.
func statementHandler(table *outbox.Store[Receipt]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		query := outbox.PageQuery{Size: 20, NewestFirst: true, Cursor: r.FormValue("cursor")}
		entries, next, err := table.Page(r.Context(), r.PathValue("account"), query)
		switch {
		case failure.IsBadInput(err):
			http.Error(w, "bad account or cursor", http.StatusBadRequest)
		case err != nil:
			slog.Warn("statement failed", "error", err)
			http.Error(w, "retry later", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(map[string]any{"entries": entries, "next": next})
		}
	}
}

// expireReceipts also forgets the receipts' IDs, so a deposit that is retried after 90 days is booked again.
func expireReceipts(ctx context.Context, table *outbox.Store[Receipt], today time.Time) (removed int, err error) {
	cutoff := today.AddDate(0, 0, -90)
	return table.Expire(ctx, func(_ string, e outbox.Entry[Receipt]) bool {
		return !e.Row.Time.IsZero() && e.Row.Time.Before(cutoff) // A row without a time is not old.
	})
}

func sendDeposit(handler http.Handler, id, target string) {
	request := httptest.NewRequest("POST", target, nil)
	request.Header.Set("Idempotency-Key", id)
	printResponse(handler, request)
}

func printResponse(handler http.Handler, request *http.Request) {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	fmt.Print(response.Code, " ", response.Body)
}
