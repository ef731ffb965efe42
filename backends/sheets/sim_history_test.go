package sheets_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// TestOneLongHistory is a day in the life of a spreadsheet: two processes that work at the same time,
// a person who edits the visible sheet, and every fault that the service knows, from a seed.
// [TestSimulation] has many short histories. Here faults meet what earlier ones have left.
func TestOneLongHistory(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		s := &simulation{
			world: newWorld(t, sheetstest.Options{TB: t, Quota: true}), seen: &sync.Map{},
			acked: map[string]int64{}, verdicts: map[string]sheets.Verdict{}, spoiled: map[string]bool{},
		}
		defer s.close()
		s.start()
		h := &history{simulation: s, random: rand.New(rand.NewPCG(15, 0)), faults: map[sheetstest.Kind]int{}}
		s.server.SetFaults(h.fault)
		var actors sync.WaitGroup
		for range 2 {
			actors.Go(h.process)
		}
		actors.Go(h.person)
		actors.Wait()
		s.server.SetFaults(nil)
		s.heal()
		assert.Must(s, s.world.process().ResyncProjection(s.Context(), "Users"))
		if got, want := tableOf(s.server.Rows(s.id, "Users")), tableOf(s.server.Rows(s.id, usersTitle)); got != want {
			t.Errorf("the visible sheet shows %s, the table has %s", got, want)
		}
		for _, kind := range sheetstest.Kinds() {
			if h.faults[kind] == 0 {
				t.Errorf("no call had the fault %q", kind)
			}
		}
		if _, done := s.seen.Load("status done"); !done || len(s.acked) < 100 {
			t.Errorf("got %d acknowledged transactions, some done: %v, want at least 100", len(s.acked), done)
		}
	})
}

// history is a simulation whose choices come from one seed.
type history struct {
	*simulation
	choices sync.Mutex
	random  *rand.Rand              // guarded by choices
	faults  map[sheetstest.Kind]int // guarded by choices: how many calls had each
}

func (h *history) choose(n int) int {
	h.choices.Lock()
	defer h.choices.Unlock()
	return h.random.IntN(n)
}

// fault gives one call in five a fault, and some reads an old answer.
func (h *history) fault(c sheetstest.Call) sheetstest.Fault {
	f := sheetstest.Fault{Delay: 300 * time.Millisecond}
	if h.choose(5) == 0 {
		f.Kind = sheetstest.Kinds()[h.choose(len(sheetstest.Kinds()))]
	}
	if !c.Write && h.choose(10) == 0 {
		f.Stale = 1 + h.choose(3)
	}
	h.choices.Lock()
	defer h.choices.Unlock()
	h.faults[f.Kind]++
	return f
}

// open opens the queue as a new process would. The list of those that are open has no lock of its own.
func (h *history) open() *sheets.Queue {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.world.process()
}

// process is a service that starts anew now and then.
func (h *history) process() {
	q := h.open()
	for range 120 {
		ctx, cancel := context.WithTimeout(h.Context(), []time.Duration{5 * time.Minute, 3 * time.Second}[h.choose(2)])
		switch h.choose(10) {
		case 0:
			q = h.open()
		case 1:
			_ = q.SyncProjection(ctx, "Users")
		case 2, 3:
			_, _ = q.ProcessTaskQueueBulk(ctx, sheets.ProcessOptions{MaxRuntime: 10 * time.Second})
		case 4:
			h.enqueueThem(ctx, q, []sheets.Transaction{h.transaction(), h.transaction()})
		case 5:
			h.submitOne(ctx, q, h.again())
		default:
			var callers sync.WaitGroup
			for range 1 + h.choose(3) {
				tx := h.transaction()
				callers.Go(func() { h.submitOne(ctx, q, tx) })
			}
			callers.Wait()
		}
		cancel()
		time.Sleep(time.Duration(h.choose(60)) * time.Second)
	}
}

// person types, annotates, inserts and deletes, at any moment.
func (h *history) person() {
	for i := range 200 {
		time.Sleep(time.Duration(h.choose(60)) * time.Second)
		at := 1 + h.choose(6)
		assert.Must(h, h.server.Edit(h.id, func(e *sheetstest.Editor) {
			switch tab := e.Tab("Users"); h.choose(4) {
			case 0:
				tab.SetRow(at, 0, "a", "by hand", 99)
			case 1:
				tab.Set(at, 4, fmt.Sprint("note ", i))
			case 2:
				tab.InsertRows(at, 1)
			case 3:
				if len(h.server.Rows(h.id, "Users")) > at+1 {
					tab.DeleteRows(at, 1)
				}
			}
		}))
	}
}

// transaction returns a new one that has a fair chance to apply.
func (h *history) transaction() sheets.Transaction {
	key := string(rune('a' + h.choose(8)))
	version := float64(1 + h.choose(2))
	op := h.choose(3)
	h.mu.Lock()
	defer h.mu.Unlock()
	id := fmt.Sprintf("t%03d", len(h.txs))
	tx := map[int]func() sheets.Transaction{
		0: func() sheets.Transaction { return insert(id, key, id+"-1") },
		1: func() sheets.Transaction { return update(id, key, id+"-1", version) },
		2: func() sheets.Transaction { return remove(id, key, id+"-1", version) },
	}[op]()
	h.txs = append(h.txs, tx)
	return tx
}

// again returns a transaction that was sent before, if there is one.
func (h *history) again() sheets.Transaction {
	h.mu.Lock()
	txs := slices.Clone(h.txs)
	h.mu.Unlock()
	if len(txs) == 0 {
		return h.transaction()
	}
	return txs[h.choose(len(txs))]
}
