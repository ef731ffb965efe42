// Server is the program of docs/service/tutorial-postgres.md.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	pool, err := pgxpool.New(ctx, os.Getenv("DATABASE_URL"))
	check(err)
	defer pool.Close()

	_, err = pool.Exec(ctx, statementTable)
	check(err)
	check(postgres.Migrate(ctx, pool, postgres.Config{}))

	db, err := postgres.Open(ctx, pool, postgres.Config{})
	check(err)
	defer db.Close()

	listener, err := net.Listen("tcp", "localhost:8080")
	check(err)
	webhook := Webhook("http://" + listener.Addr().String() + "/hook")

	wallet := definition()
	wallet.Views = append(wallet.Views,
		goferry.TxView("statement", writeStatement),
		goferry.Subscription("webhook", webhook.post))

	wallets, err := goferry.Open(ctx, db, wallet)
	check(err)

	http.Handle("POST /wallets/{name}/deposit", submit[Deposit](wallets))
	http.Handle("POST /wallets/{name}/withdraw", submit[Withdraw](wallets))
	http.Handle("POST /wallets/{name}/transfer", submit[Transfer](wallets))
	http.HandleFunc("POST /hook", func(_ http.ResponseWriter, r *http.Request) { // It stands in for your partner.
		body, _ := io.ReadAll(r.Body)
		fmt.Printf("hook %s\n", body)
	})

	server := &http.Server{ReadTimeout: 10 * time.Second}
	go func() {
		log.Print(server.Serve(listener))
		stop()
	}()
	fmt.Println("listening on", listener.Addr())
	<-ctx.Done()

	grace, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	check(server.Shutdown(grace))
	check(wallets.Close(grace))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
