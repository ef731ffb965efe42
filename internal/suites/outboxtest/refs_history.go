package outboxtest

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// refsHistory is what has happened on one key of [Refs]. Its seed decides the inputs, but not how the processes interleave.
type refsHistory struct {
	t     *testing.T
	table outbox.Table[Receipt]
	key   string

	start   chain
	oldRows map[string]Receipt // The key had these before the pipeline.

	random *rand.Rand
	drawn  []link

	mu       sync.Mutex   // It guards the fields below while processes run.
	faults   *rand.Rand   // It is nil while there are none.
	answers  []refsAnswer // Those of one submission are adjacent.
	accepted map[string]refsAnswer
	commits  []refsCommit
	latest   int // The position of the last row that a caller has got.

	reached map[refsCase]int
}

// refsAnswer is what a caller has got for an input.
type refsAnswer struct {
	input     link
	result    outbox.Result[Receipt]
	inOrder   bool
	follows   bool // It was submitted with the answer before it.
	notBefore int  // The key had acknowledged so many rows when it was submitted.
}

// refsCommit is a write that has landed. It has added the rows after the position from, up to and including to.
type refsCommit struct {
	by                *refsProcess
	from, to          int
	cached, lostReply bool
	missing           []string // See refsProcess.lastRead.
}

// refsCase is something that a history must reach to prove anything about it.
type refsCase string

const (
	sameBatch       refsCase = "a row of the same batch"
	waitingRow      refsCase = "a row that waits"
	otherProcess    refsCase = "a row of another process"
	absentRow       refsCase = "an absent row"
	duplicateAnswer refsCase = "a duplicate"
	rejectedOnARow  refsCase = "a rejection because of a row"
	rejectedInOrder refsCase = "a rejection in order"
	lostReply       refsCase = "a lost reply"
	cachedCommit    refsCase = "a commit from the cache"
)

func newRefsHistory(t *testing.T, table outbox.Table[Receipt], key string, seed uint64) *refsHistory {
	return &refsHistory{
		t:        t,
		table:    table,
		key:      key,
		oldRows:  map[string]Receipt{},
		random:   rand.New(rand.NewPCG(seed, 0)),
		accepted: map[string]refsAnswer{},
	}
}

// adopted gives the key of h a state and a row from before the pipeline.
func (h *refsHistory) adopted() *refsHistory {
	old := outbox.Entry[Receipt]{ID: "old", Row: Receipt{Payment: Payment{ID: "old", Cents: 7}}}
	assert.Must(h.t, errors.Join(h.table.Insert(h.t.Context(), h.key, []outbox.Entry[Receipt]{old})...))

	h.start = chain{Digests: []int{7}}
	h.oldRows[old.ID] = old.Row
	return h
}

// disturb starts the faults.
func (h *refsHistory) disturb() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.faults = rand.New(rand.NewPCG(h.random.Uint64(), 0))
}

// strikes reports whether a request gets a fault that hits one in so many.
func (h *refsHistory) strikes(oneIn int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.faults != nil && h.faults.IntN(oneIn) == 0
}

func (h *refsHistory) acknowledged() int {
	h.mu.Lock()
	defer h.mu.Unlock()

	return h.latest
}

// noteAnswer adds the answers of one submission.
func (h *refsHistory) noteAnswer(answers ...refsAnswer) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for i, answer := range answers {
		answer.follows = i > 0
		h.answers = append(h.answers, answer)

		if _, known := h.accepted[answer.input.ID]; !known && answer.result.Rejection == nil {
			h.accepted[answer.input.ID] = answer
			h.latest = max(h.latest, answer.result.Row.After.Entries)
		}
	}
}

func (h *refsHistory) noteCommit(commit refsCommit) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.commits = append(h.commits, commit)
}

// findRows returns the rows that the table has for ids.
func (h *refsHistory) findRows(ids []string) map[string]Receipt {
	rows := map[string]Receipt{}
	for request := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(ids))), 100) {
		found, err := h.table.Find(context.Background(), h.key, request)
		assert.NoError(h.t, err)
		maps.Copy(rows, found)
	}
	return rows
}

// missing returns those of wanted that the history has not reached yet. No process may be running.
func (h *refsHistory) missing(wanted []refsCase) []refsCase {
	h.reached = map[refsCase]int{}
	count := func(c refsCase, happened bool) {
		if happened {
			h.reached[c]++
		}
	}

	commitOf := map[int]*refsCommit{} // by position
	for i, commit := range h.commits {
		count(lostReply, commit.lostReply)
		count(cachedCommit, commit.cached)
		for position := commit.from + 1; position <= commit.to; position++ {
			commitOf[position] = &h.commits[i]
		}
	}

	for _, answer := range h.answers {
		rejected := answer.result.Rejection != nil
		count(duplicateAnswer, answer.result.Duplicate)
		count(rejectedOnARow, rejected && answer.input.Rule == needsNoRow)
		count(rejectedInOrder, rejected && answer.inOrder)
	}

	for _, answer := range h.accepted {
		position := answer.result.Row.After.Entries
		commit := commitOf[position]

		for _, id := range answer.input.Refs {
			namedPosition := h.accepted[id].result.Row.After.Entries
			named := commitOf[namedPosition]
			count(absentRow, namedPosition >= position)

			if commit != nil && named != nil && namedPosition < position {
				count(sameBatch, named == commit)
				count(waitingRow, named != commit && slices.Contains(commit.missing, id))
				count(otherProcess, named.by != commit.by)
			}
		}
	}

	return slices.DeleteFunc(slices.Clone(wanted), func(c refsCase) bool { return h.reached[c] > 0 })
}
