package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// The opening balance is so high that no transfer is rejected.
const wallets, clients, transfers, opening = 16, 16, 300, 100_000

// bank sends requests, and computes the balances that they must produce.
type bank struct {
	instances [2]string
	want      [wallets]int
}

func (b *bank) fund(ctx context.Context) error {
	for w := range wallets {
		b.want[w] = opening
		if err := b.post(ctx, w, fmt.Sprint(w, "/deposit"), fmt.Sprintf(`{"Cents": %d}`, opening)); err != nil {
			return err
		}
	}
	return nil
}

// transfer makes random transfers, and calls fault when a third of them have started.
func (b *bank) transfer(ctx context.Context, fault func() error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(clients)
	for n := range transfers {
		if n == transfers/3 {
			all.Go(fault)
		}
		from, cents := rand.N(wallets), 1+rand.N(100)
		to := (from + 1 + rand.N(wallets-1)) % wallets
		b.want[from] -= cents
		b.want[to] += cents
		all.Go(func() error {
			return b.post(ctx, wallets+n, fmt.Sprint(from, "/transfer"), fmt.Sprintf(`{"To": "%d", "Cents": %d}`, to, cents))
		})
	}
	return all.Wait()
}

// post sends a command to both instances with one idempotency key, as a client that retries would.
func (b *bank) post(ctx context.Context, id int, path, body string) error {
	for n := range b.instances {
		if _, err := send(ctx, http.MethodPost, b.instances[(id+n)%2], path, id, body); err != nil {
			return err
		}
	}
	return nil
}

// verify waits up to two minutes for credits that are still in transit.
func (b *bank) verify(ctx context.Context) error {
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		err := errors.Join(b.compare(ctx, b.instances[0]), b.compare(ctx, b.instances[1]))
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}

func (b *bank) compare(ctx context.Context, instance string) error {
	for w, want := range b.want {
		var got struct{ Balance int }
		reply, err := send(ctx, http.MethodGet, instance, fmt.Sprint(w), 0, "")
		if err == nil {
			err = json.Unmarshal(reply, &got)
		}
		if err != nil {
			return err
		}
		if got.Balance != want {
			return fmt.Errorf("wallet %d holds %d, want %d", w, got.Balance, want)
		}
	}
	return nil
}

// send retries while the instance reports an unknown outcome.
func send(ctx context.Context, method, instance, path string, id int, body string) ([]byte, error) {
	for ; ; time.Sleep(100 * time.Millisecond) {
		request, err := http.NewRequestWithContext(ctx, method, "http://"+instance+"/wallets/"+path, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		request.Header.Set("Idempotency-Key", fmt.Sprint(id))
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		reply, err := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return reply, err
		}
		if response.StatusCode != http.StatusServiceUnavailable {
			return nil, fmt.Errorf("%s: %s: %s", path, response.Status, reply)
		}
	}
}
