package outboxtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// Refs tests outbox.NewWithRefs on an empty table.
//
// Three processes submit inputs that name each other, through lost replies and outages of the rows (refs_process.go). Every
// row and every rejection has a digest of all that its step has seen. Afterwards an oracle, which knows nothing of batches or
// retries, applies the inputs one at a time, and must arrive at the same digests (refs_oracle.go).
type Refs struct {
	Table outbox.Table[Receipt]

	// Rounds is the least number of times that each process submits a batch. A history goes on until it has reached every case.
	Rounds int

	BadID      string // No row can have it. It is "" if the table takes every ID.
	HasCache   bool   // A batch can start from the cache.
	NeverWaits bool   // No row waits in its record.
}

// Test runs a history from the zero state, one with StartFrom, and inputs with unusual refs. It starts no subtests, so that
// it can run in virtual time.
func (r Refs) Test(t *testing.T) {
	t.Helper()

	r.play(t, newRefsHistory(t, r.Table, "new", 1))
	r.play(t, newRefsHistory(t, r.Table, "adopted", 2).adopted())
	r.manyRefs(t)
	if r.BadID != "" {
		r.badRef(t)
	}
}

// play submits the inputs of h, and checks the result.
func (r Refs) play(t *testing.T, h *refsHistory) {
	const mostRounds = 500

	wanted := []refsCase{sameBatch, otherProcess, absentRow, duplicateAnswer, rejectedOnARow, rejectedInOrder, lostReply}
	if !r.NeverWaits {
		wanted = append(wanted, waitingRow)
	}
	if r.HasCache {
		wanted = append(wanted, cachedCommit)
	}

	cached := h.openProcess(Cached)
	processes := []*refsProcess{cached, h.openProcess(outbox.Config{}), h.processByHand(!r.NeverWaits)}

	// A cache is used only while its process has the key to itself.
	h.submit(cached, []link{{ID: "first", Refs: []string{"old", "second"}}}, false)
	h.submit(cached, []link{{ID: "second"}, {ID: "third", Refs: []string{"second"}}}, false)
	h.disturb()

	for round := 0; round < r.Rounds || len(h.missing(wanted)) > 0; round++ {
		if round == mostRounds || t.Failed() {
			t.Fatalf("after %d rounds, the history lacks: %v", round, h.missing(wanted))
		}

		var running sync.WaitGroup
		for i, batch := range h.drawRound(len(processes)) {
			running.Go(func() { h.submit(processes[i], batch, (round+i)%2 == 0) })
		}
		running.Wait()
	}

	h.check()
	t.Logf("the key %s has given %d answers, and has reached %v", h.key, len(h.answers), h.reached)
}

// drawRound returns a batch for each process. Its new inputs name each other, earlier inputs, and themselves.
func (h *refsHistory) drawRound(processes int) [][]link {
	batches := make([][]link, processes)
	sizes := make([]int, processes)
	end := len(h.drawn)
	for i := range sizes {
		sizes[i] = 1 + h.random.IntN(6)
		end += sizes[i]
	}

	for i, size := range sizes {
		for range size {
			input := drawLink(h.random, len(h.drawn), end)
			h.drawn = append(h.drawn, input)
			batches[i] = append(batches[i], input)
		}
	}

	for i, batch := range batches {
		if h.random.IntN(2) == 0 {
			resent := h.drawn[max(0, end-1-h.random.IntN(30))]
			batches[i] = slices.Insert(batch, h.random.IntN(len(batch)+1), resent)
		}
	}
	return batches
}

// drawLink returns the input with the number n. It names only inputs whose numbers are below end.
func drawLink(random *rand.Rand, n, end int) link {
	input := link{ID: fmt.Sprint("n", n), Rule: linkRule(random.IntN(3))}

	for range random.IntN(4) {
		choices := []string{
			fmt.Sprint("n", n-1),
			fmt.Sprint("n", n-1-random.IntN(20)),
			fmt.Sprint("n", end-1-random.IntN(12)),
			fmt.Sprint("n", random.IntN(end)),
			[]string{"", "old"}[random.IntN(2)],
		}
		input.Refs = append(input.Refs, choices[random.IntN(len(choices))])
	}
	return input
}

// manyRefs submits an input with more refs than a request takes. Some of them are repeated.
func (r Refs) manyRefs(t *testing.T) {
	h := newRefsHistory(t, r.Table, "many", 0)
	many := link{ID: "many", Refs: []string{"a", "a"}}
	for n := range 2500 {
		many.Refs = append(many.Refs, fmt.Sprint("n", n))
	}
	many.Refs = append(many.Refs, "z", "a", "n1250")

	opened := h.openProcess(outbox.Config{})
	h.submit(opened, []link{{ID: "a"}, {ID: "n1250"}, {ID: "z"}}, false)
	h.submit(opened, []link{many}, false)

	many.ID = "many by hand"
	h.submit(h.processByHand(false), []link{many}, false)

	h.check()
	assert.Equal(t, len(h.accepted), 5)
}

// badRef submits inputs that name an ID which no row can have.
func (r Refs) badRef(t *testing.T) {
	h := newRefsHistory(t, r.Table, "bad", 0)

	for i, process := range []*refsProcess{h.openProcess(Cached), h.processByHand(false)} {
		id := func(name string) string { return fmt.Sprint(name, i) }
		h.submit(process, []link{{ID: id("first")}}, false)

		batch := []link{
			{ID: id("before"), Refs: []string{id("first")}},
			{ID: id("bad"), Refs: []string{id("first"), r.BadID}},
			{ID: id("first"), Refs: []string{r.BadID}}, // It was accepted, so it must not be called a bad input.
			{ID: id("after"), Refs: []string{id("before"), id("bad")}},
		}
		outcomes, errs := process.submitAll(t.Context(), batch)

		assert.Equal(t, failure.IsBadInput(errs[1]), true)
		assert.Equal(t, strings.Contains(fmt.Sprint(errs[1]), "accepted"), false)
		assert.Equal(t, outcomes[2].Result.Duplicate, true)

		for _, n := range []int{0, 2, 3} {
			assert.Must(t, errs[n])
			h.noteAnswer(refsAnswer{input: batch[n], result: outcomes[n].Result})
		}
	}

	h.check()
	assert.Equal(t, len(h.accepted), 6)
}

// submit gives batch to process until every input has an answer, as a client would.
func (h *refsHistory) submit(process *refsProcess, batch []link, inOrder bool) {
	submit := process.submitAll
	if inOrder {
		submit = process.submitInOrder
	}

	var errs []error
	for range 20 {
		var outcomes []outbox.Outcome[Receipt]
		notBefore := h.acknowledged()
		outcomes, errs = submit(context.Background(), batch)

		var answers []refsAnswer
		for i, err := range errs {
			if err == nil {
				answers = append(answers, refsAnswer{input: batch[i], result: outcomes[i].Result, inOrder: inOrder, notBefore: notBefore})
			}
			if failure.IsPermanent(err) && !errors.Is(err, ferry.ErrSkipped) {
				h.t.Errorf("%s: %v", batch[i].ID, err)
			}
		}

		h.noteAnswer(answers...)
		if len(answers) == len(batch) {
			return
		}
	}
	h.t.Errorf("a batch keeps failing: %v", errs)
}
