package postgres_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// paymentLoad keeps the keys of a fleet busy while replicas come and go, and remembers what they have acknowledged.
type paymentLoad struct {
	t        *testing.T
	failures atomic.Int64

	mu       sync.Mutex
	receipts map[outboxtest.Payment]outboxtest.Receipt // Guarded by mu.
}

func newPaymentLoad(t *testing.T) *paymentLoad {
	if testing.Short() {
		t.Skip("makes thousands of commits")
	}
	return &paymentLoad{t: t, receipts: map[outboxtest.Payment]outboxtest.Receipt{}}
}

// nthPayment returns a replica's n-th payment to a key. All replicas have every eighth in common, which leaves a cache
// enough batches without a duplicate.
func nthPayment(replica string, key, n int) outboxtest.Payment {
	if n%8 == 0 {
		replica = "all"
	}
	return outboxtest.Payment{ID: fmt.Sprint(replica, n), Cents: 1, Call: key}
}

// acknowledge records a receipt, and reports whether it is the first of its payment. A later one must equal the first.
func (l *paymentLoad) acknowledge(receipt outboxtest.Receipt) (isFirst bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if first, ok := l.receipts[receipt.Payment]; ok {
		assert.Equal(l.t, receipt, first)
		return false
	}
	l.receipts[receipt.Payment] = receipt
	return true
}

// verify checks that store has applied no payment twice, and has every acknowledged receipt. All payers must have stopped.
func (l *paymentLoad) verify(store *receiptStore) {
	t := l.t
	stored := map[outboxtest.Payment]outboxtest.Receipt{}
	entries := bookedEntries(t, store)

	for key := range fleetKeys {
		for _, row := range assert.Value(store.Rows(hint.InAnyOrder(t.Context()), fmt.Sprint(key))) {
			stored[row.Payment] = row
		}
	}
	assert.Equal(t, len(stored), entries)

	for payment, receipt := range l.receipts {
		assert.Equal(t, stored[payment], receipt)
	}
}

// payer is the part that one replica has in a load.
type payer struct {
	load   *paymentLoad
	booked [fleetKeys]atomic.Int64
	stop   func() // It waits for the payer's end, and may be called twice.
}

func (p *payer) acknowledge(receipt outboxtest.Receipt) {
	if p.load.acknowledge(receipt) {
		p.booked[receipt.Payment.Call].Add(1)
	}
}

// awaitProgress waits until p has booked ten more payments on each key.
func (p *payer) awaitProgress() {
	t := p.load.t
	t.Helper()

	var goals [fleetKeys]int64
	for key := range goals {
		goals[key] = p.booked[key].Load() + 10
	}
	for key, goal := range goals {
		storetest.Until(t, "more payments", func() bool { return t.Failed() || p.booked[key].Load() >= goal })
	}
}

// start opens an outbox on store, with one caller for each key, and waits for its progress. A caller repeats a payment that has failed.
func (l *paymentLoad) start(name string, store *receiptStore) *payer {
	var (
		callers sync.WaitGroup
		stopped atomic.Bool
	)
	payments := openPayments(l.t, store)
	p := &payer{load: l, stop: func() {
		stopped.Store(true)
		callers.Wait()
	}}
	l.t.Cleanup(p.stop)

	for key := range fleetKeys {
		callers.Go(func() {
			for n := 0; !stopped.Load(); {
				outcome, err := payments.Submit(l.t.Context(), nthPayment(name, key, n))
				switch {
				case err == nil:
					p.acknowledge(outcome.Result.Row)
					n++
				case failure.IsPermanent(err):
					l.t.Errorf("got the permanent error %v", err)
					return
				default:
					l.failures.Add(1)
				}
			}
		})
	}

	p.awaitProgress()
	return p
}

// startProcess starts a program that prints its receipts as JSON, and waits for its progress. Stopping it kills it.
func (l *paymentLoad) startProcess(program *exec.Cmd) *payer {
	var (
		reader sync.WaitGroup
		killed atomic.Bool
	)
	program.Stderr = l.t.Output()
	receipts := json.NewDecoder(assert.Value(program.StdoutPipe()))
	assert.Must(l.t, program.Start())

	p := &payer{load: l, stop: sync.OnceFunc(func() {
		killed.Store(true)
		program.Process.Kill()
		reader.Wait()
		program.Wait()
	})}
	l.t.Cleanup(p.stop)

	reader.Go(func() {
		var receipt outboxtest.Receipt
		for receipts.Decode(&receipt) == nil {
			p.acknowledge(receipt)
		}
		if !killed.Load() {
			l.t.Error("the program has ended by itself")
		}
	})

	p.awaitProgress()
	return p
}

// payForever is a program for startProcess. It returns the first error of a payment.
func (storeOf receiptsOf) payForever(db *postgres.DB) error {
	payments, err := outbox.Open(paymentsWith(outbox.Config{}), storeOf(db), keyOfPayment, outbox.Options{})
	if err != nil {
		return err
	}

	failed := make(chan error)
	for key := range fleetKeys {
		go func() {
			for n := 0; ; n++ {
				outcome, err := payments.Submit(context.Background(), nthPayment("child", key, n))
				if err != nil {
					failed <- err
					return
				}
				assert.PanicOn(json.NewEncoder(os.Stdout).Encode(outcome.Result.Row))
			}
		}()
	}
	return <-failed
}
