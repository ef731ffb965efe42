package outboxtest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	processes   = 3
	steps       = 120
	distinctIDs = 16
)

// The bounds are small, so that histories reach them.
var (
	write       = outbox.New(Payment.Ident, Book, outbox.Config{MaxRows: 4, MaxRequest: 2, Retry: schedule.Recurs(2)})
	writeCached = outbox.New(Payment.Ident, Book, outbox.Config{MaxRows: 4, Retry: schedule.Recurs(2), CacheBytes: 1 << 20})
)

// history is one run of the simulation. Its processes are coroutines, so only one runs at a time, and the seed decides
// everything.
type history struct {
	ctx    context.Context
	store  *outbox.Store[Receipt]
	engine ThroughEngine // That of store, or nil if every process has a wrapper of store.
	key    string
	random *rand.Rand

	calls         int
	writesThrough int
	told          map[string]Receipt // The first row that a caller got for each ID.
	notWritten    []int              // The calls that were told so.
	delayed       []func()           // Writes that have timed out, and are still on their way.
	violations    []error
}

// Simulate plays seeded histories, each on a key of its own. Three processes submit batches and sweep, one request
// at a time. Requests fail, lose their replies, are resent or arrive late, and processes crash.
func Simulate(t *testing.T, histories int, store *outbox.Store[Receipt]) {
	t.Helper()
	for seed := range uint64(histories) {
		if err := newHistory(t.Context(), store, seed).play(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// SimulateMixed is [Simulate] on a [ThroughEngine], where two processes in three take one write. On an
// [UnreadEngine], most of those also have a cache.
func SimulateMixed(t *testing.T, histories int, engine durable.Engine) {
	t.Helper()
	if _, ok := engine.(UnreadEngine); ok {
		engine = ExpectGuesses(t).On(engine)
	}

	writesThrough := 0
	for seed := range uint64(histories) {
		h := newHistory(t.Context(), outbox.OnEngine[Receipt](engine), seed)
		h.engine = engine.(ThroughEngine)
		if err := h.play(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		writesThrough += h.writesThrough
	}

	if writesThrough == 0 {
		t.Error("no batch was sent as one transaction")
	}
}

func newHistory(ctx context.Context, store *outbox.Store[Receipt], seed uint64) *history {
	return &history{
		ctx: ctx, store: store, key: fmt.Sprint("key-", seed),
		random: rand.New(rand.NewPCG(seed, 0)), told: map[string]Receipt{},
	}
}

// play returns what went wrong in the history.
func (h *history) play() error {
	var advance [processes]func() (struct{}, bool)
	var crash [processes]func()
	for i := range processes {
		advance[i], crash[i] = iter.Pull(h.runProcess)
	}

	for range steps {
		i := h.random.IntN(processes)
		switch dice := h.random.IntN(20); {
		case dice == 0:
			crash[i]()
			advance[i], crash[i] = iter.Pull(h.runProcess)
		case dice == 1 && len(h.delayed) > 0:
			h.delayed[0]()
			h.delayed = h.delayed[1:]
		default:
			// Runs of several requests let one process overtake another between two of its requests.
			for range 1 + h.random.IntN(2)*h.random.IntN(6) {
				advance[i]()
			}
		}
	}

	for i := range processes {
		crash[i]()
	}
	for _, arrive := range h.delayed {
		arrive()
	}
	return errors.Join(append(h.violations, h.checkEnd())...)
}

// runProcess submits and sweeps until it crashes. It yields before each request.
func (h *history) runProcess(yield func(struct{}) bool) {
	faulty := &faultyTable{Store: h.store, history: h, yield: yield}

	pipeline, withFaults := write, outbox.Table[Receipt](faulty)
	if h.engine != nil && h.random.IntN(3) > 0 {
		faulty.neverResends = true
		withFaults = outbox.OnEngine[Receipt](faultyEngine{h.engine, faulty})

		_, canGuess := h.engine.(UnreadEngine)
		if canGuess && h.random.IntN(3) > 0 {
			pipeline, withFaults = writeCached, outbox.OnEngine[Receipt](faultyUnreadEngine{faultyEngine: faultyEngine{h.engine, faulty}})
		}
	}

	for faulty.awaitTurn() {
		// Without the wrapper, the pipeline uses the transactions of the store. Its requests then have no faults.
		table := withFaults
		if h.random.IntN(8) == 0 {
			table = h.store
		}

		if h.random.IntN(5) == 0 {
			_, _ = pipeline.Provide(table).Resume(h.ctx, h.key) // A sweep promises nothing to a caller.
			continue
		}
		h.submit(pipeline, table, faulty)
	}
}

func (h *history) submit(pipeline outbox.Pipeline[Account, Payment, Receipt], table outbox.Table[Receipt], process *faultyTable) {
	h.calls++
	call := h.calls

	batch := make([]Payment, 1+h.random.IntN(3))
	for i := range batch {
		n := h.random.IntN(distinctIDs)
		batch[i] = Payment{ID: fmt.Sprint("id-", n), Cents: n - 4, Call: call}
	}

	outcomes, err := pipeline.Provide(table).Call(h.ctx, h.key, batch)
	switch {
	case process.crashed:
		return
	case failure.IsPermanent(err):
		h.violate("call %d failed permanently: %w", call, err)
	case failure.IsNotWritten(err):
		h.notWritten = append(h.notWritten, call)
	}

	for i, outcome := range outcomes {
		if outcome.Result.Rejection == nil {
			h.checkOutcome(batch[i].ID, outcome)
		}
	}
}

func (h *history) checkOutcome(id string, outcome outbox.Outcome[Receipt]) {
	row := outcome.Result.Row
	if first, ok := h.told[id]; ok && first != row {
		h.violate("%s got the row %v, and later %v", id, first, row)
	}
	h.told[id] = row

	if outcome.Status == projected.Projected {
		found, err := h.store.Find(h.ctx, h.key, []string{id})
		if found[id] != row {
			h.violate("%s is Projected with the row %v, and the table has %v: %w", id, row, found[id], err)
		}
	}
}

// checkEnd sweeps without faults. Then the rows must add up to the state, and agree with every answer.
func (h *history) checkEnd() error {
	if left, err := write.Provide(h.store).Resume(h.ctx, h.key); err != nil || len(left) > 0 {
		return fmt.Errorf("the last sweep left %d rows: %w", len(left), err)
	}
	record, readErr := write.Fold.Read(h.store, h.ctx, h.key)
	rows, rowsErr := h.store.Rows(h.ctx, h.key)
	if err := errors.Join(readErr, rowsErr); err != nil {
		return err
	}

	slices.SortFunc(rows, func(a, b Receipt) int { return a.After.Entries - b.After.Entries })
	var sum Account
	for _, row := range rows {
		sum, _, _ = Book(sum, row.Payment)
		if row.After != sum {
			return fmt.Errorf("the row %v should have led to %v", row, sum)
		}
		if slices.Contains(h.notWritten, row.Payment.Call) {
			return fmt.Errorf("the row %v is of a call that was told that nothing was written", row)
		}
	}
	if record.State != sum || record.Pending() {
		return fmt.Errorf("the state is %v (pending: %v), and the rows add up to %v", record.State, record.Pending(), sum)
	}

	for id, row := range h.told {
		if !slices.Contains(rows, row) {
			return fmt.Errorf("%s got the row %v, which is not in the table", id, row)
		}
	}
	if len(h.told) == 0 {
		return errors.New("no call has succeeded")
	}
	return nil
}

func (h *history) violate(format string, args ...any) {
	h.violations = append(h.violations, fmt.Errorf(format, args...))
}
