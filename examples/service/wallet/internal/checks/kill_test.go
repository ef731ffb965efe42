package checks_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

const accounts, clients, kills = 5, 16, 10

func TestKillsConserveMoney(t *testing.T) {
	t.Parallel()
	onEveryStore(t, func(t *testing.T, store string) {
		l := &load{Pair: instances.StartPairOf(t, program(t), store)}
		t.Cleanup(l.running.Wait)
		for n := range clients {
			l.running.Go(func() { l.client(t, n) })
		}
		for n := range kills {
			want := l.answered.Load() + 50
			instances.Await(t, "progress", func() bool { return l.answered.Load() >= want })
			l.Restart(t, n)
		}
		l.stop.Store(true)
		l.running.Wait()
		if got, want := total(t, store), l.money.Load(); got != want {
			t.Errorf("the wallets hold %d, want %d", got, want)
		}
	})
}

func settle(t *testing.T, wallets *Wallets) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), instances.Patience)
	defer cancel()
	assert.Must(t, wallets.WaitIdle(ctx))
}

// total returns the sum of all balances once no transfer is in transit.
func total(t *testing.T, store string) (sum int64) {
	wallets := openWallets(t, connect(t, store), definition())
	settle(t, wallets)
	for key, err := range wallets.Keys(t.Context()) {
		assert.Must(t, err)
		wallet, _, err := wallets.State(t.Context(), key)
		assert.Must(t, err)
		sum += wallet.Balance
	}
	return sum
}

type load struct {
	*instances.Pair
	running  sync.WaitGroup
	stop     atomic.Bool
	answered atomic.Int64
	money    atomic.Int64 // acknowledged deposits minus withdrawals
}

// client sends every request twice. The amounts are large enough to cause rejections and refunds.
func (l *load) client(t *testing.T, n int) {
	random := rand.New(rand.NewPCG(1, uint64(n)))
	for i := 0; !l.stop.Load() && t.Context().Err() == nil; i++ {
		cents := 1 + random.Int64N(maxBalance/3)
		verb, change, body := "deposit", cents, fmt.Sprintf(`{"Cents": %d}`, cents)
		switch random.IntN(5) {
		case 0:
			verb, change = "withdraw", -cents
		case 1, 2:
			verb, change, body = "transfer", 0, fmt.Sprintf(`{"To": "%d", "Cents": %d}`, random.IntN(accounts), cents)
		}
		path, id := fmt.Sprintf("/wallets/%d/%s", random.IntN(accounts), verb), fmt.Sprint(n, "-", i)
		first, second := l.ask(t.Context(), path, id, body), l.ask(t.Context(), path, id, body)
		if first != second || first.status != http.StatusOK && first.status != http.StatusUnprocessableEntity {
			t.Errorf("%s: got %v, then %v", id, first, second)
		}
		if first.status == http.StatusOK {
			l.money.Add(change)
		}
		l.answered.Add(1)
	}
}

type answer struct {
	status int
	body   string
}

// ask retries until an instance gives a final answer.
func (l *load) ask(ctx context.Context, path, id, body string) answer {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, l.URL()+path, strings.NewReader(body))
		request.Header.Set("Idempotency-Key", id)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			continue
		}
		text, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err == nil && response.StatusCode != http.StatusServiceUnavailable {
			return answer{response.StatusCode, string(text)}
		}
	}
	return answer{}
}
