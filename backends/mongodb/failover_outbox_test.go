//go:build unix

package mongodb_test

import (
	"context"
	"fmt"
	"os"
	"runtime/pprof"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// Two clients, one of which takes two writes, share the keys of an outbox while primaries die and freeze.
func TestFailoverOfAnOutbox(t *testing.T) {
	c := startCluster(t, mongotest.Config{Members: 3})
	l := startOutboxLoad(t, c)
	l.awaitProgress(t, "the start")

	killed := loseTail(t, c, func() { time.Sleep(time.Second) })
	l.awaitProgress(t, "the loss of a primary with unreplicated writes")
	assert.Must(t, killed.Restart(t.Context()))
	l.awaitProgress(t, "its restart")

	frozen := assert.Value(c.Primary(t.Context(), 0))
	assert.Must(t, frozen.Signal(syscall.SIGSTOP))
	l.awaitProgress(t, "the freezing of a primary")
	assert.Must(t, frozen.Signal(syscall.SIGCONT))
	l.awaitProgress(t, "its return")

	assert.Value(c.Primary(t.Context(), 0)).Kill()
	l.awaitProgress(t, "the loss of another primary")

	l.stop()
	for _, p := range l.payers {
		l.verify(t, p)
	}
}

// outboxLoad has one payer for each client and key.
type outboxLoad struct {
	cluster *mongotest.Cluster
	store   *outbox.Store[outboxtest.Receipt]
	payers  []*payer
	stop    func() // Waits for the payers. The sweepers keep running.
}

func startOutboxLoad(t *testing.T, c *mongotest.Cluster) *outboxLoad {
	const keys = 3

	first := newDB(t, c, unsafeClient())
	engines := map[string]durable.Engine{
		"one write":  first.Kind("accounts"),
		"two writes": outboxtest.InTwoWrites(first.another(t, c).Kind("accounts")),
	}

	var paying, sweeping sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	l := &outboxLoad{cluster: c, stop: func() {
		cancel()
		paying.Wait()
	}}
	t.Cleanup(sweeping.Wait)
	t.Cleanup(l.stop)

	for name, engine := range engines {
		store := outbox.OnEngine[outboxtest.Receipt](engine)
		write := outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outbox.Config{})
		sweeping.Go(func() { outbox.NewSweeper(write, store).Run(t.Context()) })
		l.store = store

		for key := range keys {
			p := &payer{client: name, key: fmt.Sprint(key)}
			p.lane = ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(outboxtest.Payment) string { return p.key }, write.Provide(store).Call)
			l.payers = append(l.payers, p)
			paying.Go(func() { p.run(ctx, t) })
		}
	}
	return l
}

// awaitProgress waits until each payer has had a new call acknowledged. If one has not, the output tells a stalled
// client from a replica set that has no primary or no majority.
func (l *outboxLoad) awaitProgress(t *testing.T, after string) {
	t.Helper()
	began := time.Now()
	goals := map[*payer]int{}
	for _, p := range l.payers {
		acknowledged, _ := p.progress()
		goals[p] = acknowledged + 2 // One can come from the call that was already running.
	}

	err := retry(func() error {
		for p, goal := range goals {
			acknowledged, lastErr := p.progress()
			if acknowledged < goal {
				return fmt.Errorf("client %q, key %s, last error: %w", p.client, p.key, lastErr)
			}
		}
		return nil
	})
	if err == nil {
		t.Logf("progress %v after %s", time.Since(began).Round(time.Millisecond), after)
		return
	}

	pprof.Lookup("goroutine").WriteTo(os.Stderr, 1)
	for _, member := range l.cluster.Members(0) {
		t.Log(adminOf(member).RunCommand(within(t, 10*time.Second), map[string]int{"replSetGetStatus": 1}).Raw())
	}
	t.Fatalf("no progress after %s: %v", after, err)
}

// verify checks that the state of p's key counts each row once, and that the rows agree with p's results.
func (l *outboxLoad) verify(t *testing.T, p *payer) {
	t.Helper()
	write := outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outbox.Config{})

	var rows []outboxtest.Receipt
	eventually(t, func() error {
		record, err := write.Fold.Read(l.store, t.Context(), p.key)
		if err != nil {
			return err
		}

		rows, err = l.store.Rows(t.Context(), p.key)
		if err == nil && (record.Pending() || record.State.Entries != len(rows)) {
			return fmt.Errorf("key %s has %d rows for %d entries, pending: %t", p.key, len(rows), record.State.Entries, record.Pending())
		}
		return err
	})

	stored := map[string]outboxtest.Receipt{}
	for i, row := range rows {
		assert.Equal(t, row.After.Entries, i+1)
		stored[row.Payment.ID] = row
	}
	for _, row := range p.acknowledged {
		assert.Equal(t, stored[row.Payment.ID], row)
	}
	for _, id := range p.notWritten {
		assert.Equal(t, stored[id], outboxtest.Receipt{})
	}
}

// payer submits the payments of one client to one key, and records the results.
type payer struct {
	client, key string
	lane        *ferry.Ferry[string, outboxtest.Payment, outbox.Outcome[outboxtest.Receipt]]
	notWritten  []string // The IDs whose only submission has failed definitely. Read it after run has returned.

	mu           sync.Mutex
	acknowledged []outboxtest.Receipt // Guarded by mu.
	lastErr      error                // Guarded by mu.
}

// run alternates between an ID that it submits once, and one that both clients submit until it is acknowledged.
func (p *payer) run(ctx context.Context, t *testing.T) {
	defer p.lane.Close(context.Background())

	shared := 0
	for own := 0; ctx.Err() == nil; own++ {
		id := fmt.Sprint(p.client, own)
		if err := p.pay(ctx, t, id); failure.IsNotWritten(err) {
			p.notWritten = append(p.notWritten, id)
		}
		if err := p.pay(ctx, t, fmt.Sprint("shared", shared)); err == nil {
			shared++
		}
	}
}

func (p *payer) pay(ctx context.Context, t *testing.T, id string) error {
	schedule.Sleep(ctx, 200*time.Millisecond) // Leave CPU to the servers.

	outcome, err := p.lane.Submit(ctx, outboxtest.Payment{ID: id, Cents: 1})
	if failure.IsPermanent(err) && ctx.Err() == nil {
		t.Errorf("an outage gave a permanent error: %v", err)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.lastErr = err
	if err == nil {
		p.acknowledged = append(p.acknowledged, outcome.Result.Row)
	}
	return err
}

func (p *payer) progress() (acknowledged int, lastErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.acknowledged), p.lastErr
}
