// Load runs concurrent clients against the service and reports response codes and latency. It exits
// with 1 unless every acknowledged posting appears in its statement exactly once.
//
//	go run ./load -clients 200 -rate 1000 -for 30s
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/goferry/goferry/examples/service/internal/clients"
)

func main() {
	log.SetFlags(0)
	urls := flag.String("url", "http://localhost:8080", "`addresses` of the instances, with commas between them; each request goes to any of them")
	number := flag.Int("clients", 50, "how many clients there are")
	accounts := flag.Int("accounts", 10, "how many accounts they book to")
	rate := flag.Float64("rate", 0, "postings a second, of all clients together; 0 is as many as are answered")
	length := flag.Duration("for", 10*time.Second, "how long they book")
	patience := flag.Duration("patience", 30*time.Second, "how long a posting is repeated until it is answered, and how late a statement may be in the end")
	flag.Parse()
	if *number < 1 || *accounts < 1 || *rate < 0 || flag.NArg() > 0 {
		log.Fatal("load: -clients and -accounts must be positive, -rate must not be negative, and there are no arguments")
	}
	instances := strings.Split(*urls, ",")
	for _, url := range instances {
		if err := ready(url); err != nil {
			log.Fatalf("load: %v", err)
		}
	}

	c := &clients.Clients{Number: *number, Accounts: *accounts, Rate: *rate, Patience: *patience}
	c.URL = func() string { return instances[rand.IntN(len(instances))] }
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	context.AfterFunc(ctx, stop) // A second interrupt ends the program.
	booking, cancel := context.WithTimeout(ctx, *length)
	defer cancel()
	c.Run(booking)
	c.Report(os.Stdout)

	checking, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	if err := c.Check(checking); err != nil {
		log.Fatalf("load: %v", err)
	}
	fmt.Println("\nEach of them is in its statement once.")
}

func ready(url string) error {
	res, err := http.Get(url + "/readyz")
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not ready: %s", url, res.Status)
	}
	return nil
}
