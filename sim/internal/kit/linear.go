package kit

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/goferry/goferry/failure"
)

// The model of a key is a register whose value is the set of inputs in its log, with one bit for
// each input. So a history has at most 64 inputs.
type (
	// access is a read, or a commit on the value that was read.
	access struct {
		commit         bool
		expect, become uint64
	}
	// answer is the value of a read, or the outcome of a commit.
	answer struct {
		value   uint64
		outcome outcome
	}
	outcome uint8
)

const (
	done    outcome = iota
	refused         // Nothing was written.
	unknown         // It may have been written, and may still be.
)

var register = porcupine.Model{
	Init: func() any { return uint64(0) },
	Step: func(state, input, output any) (bool, any) {
		held, call, got := state.(uint64), input.(access), output.(answer)
		switch {
		case !call.commit:
			return got.value == held, held
		case got.outcome == done:
			return held == call.expect, call.become
		case got.outcome == unknown && held == call.expect:
			return true, call.become // If it never happens, its place in the order is at the end.
		}
		return true, held
	},
}

const (
	clients, rounds = 5, 10
	// leavers is how many clients may leave a commit with an unknown outcome. Each doubles the
	// number of orders to check.
	leavers = 8
)

// linear records the reads and commits of several clients on one key, some of whom leave in the
// middle of a commit. It checks that one order explains them all.
func (c crowd) linear() *Violation {
	var h recording
	together(clients, func(client int) {
		random := rand.New(rand.NewPCG(c.effort.Seed, uint64(client)))
		for n := client * rounds; n < (client+1)*rounds; n++ {
			h.access(c, client, n, random)
		}
	})
	c.store.awaitRecovery(c.ctx, c.key) // Later subtests may get the same client.

	if !porcupine.CheckOperations(register, h.calls) {
		return broke(Linear, "no order of the %d reads and commits of one key explains what they returned", len(h.calls))
	}
	return nil
}

// recording collects a history. Its time is a counter that all clients share.
type recording struct {
	clock   atomic.Int64
	unknown atomic.Int64

	mu    sync.Mutex
	calls []porcupine.Operation // guarded by mu
}

// access reads the record, and commits input n on it.
func (h *recording) access(c crowd, client, n int, random *rand.Rand) {
	called := h.clock.Add(1)
	record, err := c.store.Read(c.ctx, c.key)
	if err != nil {
		return // A read that failed says nothing about the value.
	}
	read := c.bits(record)
	h.add(client, called, access{}, answer{value: read})

	if h.unknown.Load() > 2*leavers {
		return // The errors of its conflicts do not say that nothing was written, so there are too many orders.
	}
	ctx, cancel := c.ctx, context.CancelFunc(func() {})
	if h.unknown.Load() < leavers && random.IntN(2) == 0 {
		ctx, cancel = context.WithTimeout(c.ctx, time.Duration(random.IntN(int(time.Millisecond))))
	}
	defer cancel()
	next, _ := c.store.Step(record, c.key, n)
	called = h.clock.Add(1)
	_, err = c.store.Write(ctx, c.key, record, next)
	got := answer{}
	switch {
	case err != nil && failure.IsNotWritten(err):
		got.outcome = refused
	case err != nil:
		got.outcome = unknown
	}
	h.add(client, called, access{commit: true, expect: read, become: read | 1<<n}, got)
}

func (h *recording) add(client int, called int64, input access, output answer) {
	returned := h.clock.Add(1)
	if output.outcome == unknown {
		returned = math.MaxInt64 // It may still happen.
		h.unknown.Add(1)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls = append(h.calls, porcupine.Operation{ClientId: client, Input: input, Call: called, Output: output, Return: returned})
}

// bits returns the log of a record as the set of the inputs' numbers.
func (c crowd) bits(record any) (set uint64) {
	held := setOf(c.store.Log(record))
	for n := range clients * rounds {
		if held[c.store.ID(c.key, n)] {
			set |= 1 << n
		}
	}
	return set
}
