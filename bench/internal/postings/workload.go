package postings

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

// workload is a pattern of requests.
type workload struct {
	name       string
	keys       func(r *rand.Rand, accounts int) func() int
	callers    int // 0 means defaultCallers.
	processes  int // 0 means one.
	delay      time.Duration
	contenders []string // Nil means those of the database.
	transfer   bool
	drained    bool // The window ends when the callers have stopped and the processes have settled.
	entries    int  // Unless 0, the window ends after so many entries per account.
}

var (
	uniform = workload{name: "uniform keys", keys: uniformKeys}
	zipf    = workload{name: "Zipf keys", keys: zipfKeys}
	hot     = workload{name: "one hot key", keys: oneKey}
	single  = workload{name: "one caller", keys: uniformKeys, callers: 1}
	shared  = workload{name: "four instances on one key", keys: oneKey, processes: 4}

	sustained = workload{name: "sustained load", keys: uniformKeys, entries: 10}.of(service)
	transfers = workload{name: "transfers", keys: uniformKeys, drained: true, transfer: true}.of(transaction, service)
)

func (w workload) of(contenders ...string) workload {
	w.contenders = contenders
	return w
}

// remoteSuffix ends the name of a workload that has a network between client and server.
const remoteSuffix = " at 1 ms"

// remote returns w with a network between client and server.
func (w workload) remote() workload {
	w.name, w.delay = w.name+remoteSuffix, time.Millisecond
	return w
}

// remoteThenLocal returns the workloads with a network, followed by the same ones on loopback.
func remoteThenLocal(workloads ...workload) (all []workload) {
	for _, w := range workloads {
		all = append(all, w.remote())
	}
	return append(all, workloads...)
}

func uniformKeys(r *rand.Rand, accounts int) func() int {
	return func() int { return r.IntN(accounts) }
}

func zipfKeys(r *rand.Rand, accounts int) func() int {
	z := rand.NewZipf(r, 1.1, 1, uint64(accounts-1))
	return func() int { return int(z.Uint64()) }
}

func oneKey(_ *rand.Rand, accounts int) func() int { return func() int { return accounts / 2 } }

func newID() string {
	return strconv.FormatUint(rand.Uint64(), 16) + strconv.FormatUint(rand.Uint64(), 16)
}

// caller sends one request at a time.
type caller struct {
	process
	key    func() int
	acked  *checksum
	last   row
	errors int
}

// next sends a new posting, or with a probability of 1 % each an overdraft or a duplicate.
func (c *caller) next(ctx context.Context, transfer bool) error {
	want := row{posting: posting{ID: newID(), Account: account(c.key()), Amount: rand.Int64N(2001) - 1000}}
	for transfer && (want.To == "" || want.To == want.Account) {
		want.To, want.Amount = account(c.key()), -1-rand.Int64N(1000)
	}
	switch n := rand.IntN(100); {
	case n == 0:
		want.Amount = -10 * opening
	case n == 1 && c.last.ID != "":
		want = c.last
	default:
		return c.add(ctx, want.posting)
	}
	got, err := c.send(ctx, want.posting)
	if err == nil && got != want.result {
		err = fmt.Errorf("%+v: got %+v, want %+v", want.posting, got, want.result)
	}
	return err
}

func (c *caller) add(ctx context.Context, p posting) error {
	got, err := c.send(ctx, p)
	c.last = row{p, got}
	c.acked.add(c.last)
	return err
}

// send repeats a request that fails, as a client would.
func (c *caller) send(ctx context.Context, p posting) (got result, err error) {
	for range 20 {
		if got, err = c.post(ctx, p); err == nil {
			break
		}
		c.errors++
	}
	return got, err
}
