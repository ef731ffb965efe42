package checks_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
	"github.com/goferry/goferry/internal/testenv/released"
)

// previousDir is where released.Previous has the wallet. When Previous moves, change it to examples/service/wallet.
const previousDir = "examples/wallet"

// Two instances of the previous release are replaced under load, one after the other. In between,
// both builds write the same wallets and deliver each other's transfers.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("builds an earlier release")
	}
	old := released.Build(t, released.Previous, previousDir, ".")
	current := program(t)
	store := "postgres:///?" + strings.ReplaceAll(instances.Postgres(t).ConnString("postgres"), " ", "&")
	b := &books{load: load{Pair: instances.StartPairOf(t, old, store)}, balances: map[string]int64{}}
	t.Cleanup(b.running.Wait)
	b.post(t, "fill", "full", "deposit", "", maxBalance)
	progress := func() {
		want := b.answered.Load() + 200
		instances.Await(t, "progress", func() bool { return b.answered.Load() >= want })
	}
	for n := range b.Instances {
		b.stop.Store(false)
		for client := range clients {
			b.running.Go(func() { b.client(t, n*clients+client) })
		}
		progress()
		b.Instances[n].Program = current
		b.Restart(t, n)
		progress()
		b.stop.Store(true)
		b.running.Wait()
		t.Run("balances", func(t *testing.T) { b.verify(t, store) }) // The service of total ends with it.
	}
}

// books derives every balance from the answers that clients have received.
type books struct {
	load
	mu       sync.Mutex
	balances map[string]int64 // guarded by mu
}

// client uses small amounts, so that only transfers to the wallet "full" are refunded. The set of
// wallets moves on, so both builds create some.
func (b *books) client(t *testing.T, n int) {
	random := rand.New(rand.NewPCG(2, uint64(n)))
	wallet := func() string { return fmt.Sprint(b.answered.Load()/40 + random.Int64N(accounts)) }
	for i := 0; !b.stop.Load() && t.Context().Err() == nil; i++ {
		verb, to := "deposit", ""
		switch random.IntN(6) {
		case 0:
			verb = "withdraw"
		case 1:
			verb, to = "transfer", "full"
		case 2, 3:
			verb, to = "transfer", wallet()
		}
		b.post(t, fmt.Sprint(n, "-", i), wallet(), verb, to, 1+random.Int64N(100))
		b.answered.Add(1)
	}
}

// post sends a request twice, often to different builds, and books it if it was accepted.
func (b *books) post(t *testing.T, id, from, verb, to string, cents int64) {
	path, body := "/wallets/"+from+"/"+verb, fmt.Sprintf(`{"Cents": %d}`, cents)
	if to != "" {
		body = fmt.Sprintf(`{"To": %q, "Cents": %d}`, to, cents)
	}
	first, second := b.ask(t.Context(), path, id, body), b.ask(t.Context(), path, id, body)
	if outcome(first) != outcome(second) || first.status != http.StatusOK && first.status != http.StatusUnprocessableEntity {
		t.Errorf("%s: got %v, then %v", id, first, second)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case first.status != http.StatusOK, to == "full":
		b.balances[from] += 0
	case verb == "deposit":
		b.balances[from] += cents
	case verb == "withdraw":
		b.balances[from] -= cents
	default:
		b.balances[from] -= cents
		b.balances[to] += cents
	}
}

// outcome ignores the fields that one build may have added to its answers.
func outcome(a answer) string {
	var entry struct {
		Offset int64
		Events []Posted
	}
	if json.Unmarshal([]byte(a.body), &entry) != nil {
		return fmt.Sprint(a)
	}
	return fmt.Sprint(a.status, entry)
}

// verify asks each instance for every balance, once no transfer is in transit.
func (b *books) verify(t *testing.T, store string) {
	var sum int64
	for _, cents := range b.balances {
		sum += cents
	}
	if got := total(t, store); got != sum {
		t.Errorf("the wallets hold %d, want %d", got, sum)
	}
	for n := range b.Instances {
		for key, want := range b.balances {
			response, err := http.Get(b.Instances[n].URL() + "/wallets/" + key)
			assert.Must(t, err)
			var got Wallet
			err = json.NewDecoder(response.Body).Decode(&got)
			response.Body.Close()
			if err != nil || got.Balance != want {
				t.Errorf("instance %d, wallet %s: got %d, %v, want %d", n, key, got.Balance, err, want)
			}
		}
	}
}
