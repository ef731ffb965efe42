package servicetest

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
)

func init() {
	cases["cached heads"] = cachedHeads
	cases["cached heads under load"] = cachedHeadsUnderLoad
}

// cachedHeads checks laws GuessesAreChecked and JointCheckpoints: a lone caller's commands need neither a
// read nor a write of the messages' checkpoint, and a stale head changes no result.
func cachedHeads(s scene) {
	other := open(s, counter())
	caches := s.store.Virtual
	if !caches {
		caches = bundled.TraitsOf(s.db.Kind("counter")).ChecksUnread
	}
	var reads, moves atomic.Int64
	s.db = goferry.WithFaults(s.db, faults.New(faults.Plan{Hook: func(e faults.Event) {
		if e.Op == faults.Read {
			reads.Add(1)
		} else if e.Op == faults.Clear {
			moves.Add(1)
		}
	}}))
	mine := open(s, counter())
	s.submit(mine, "k", "credit", add{N: 10}, nil)
	debit := s.submit(mine, "k", "debit", add{N: -4}, nil)
	s.submit(mine, "k", "too much", add{N: -7}, errNegative)
	if assert.DeepEqual(s, moves.Load(), 0); caches {
		assert.DeepEqual(s, reads.Load(), 1)
	}

	assert.DeepEqual(s, s.submit(mine, "k", "debit", add{N: -4}, nil).Offset, debit.Offset)
	s.submit(mine, "k", "rest", add{N: -6}, nil)
	assert.DeepEqual(s, s.submit(mine, "k", "debit", add{N: -4}, nil).Offset, debit.Offset) // The head would reject it.
	s.submit(mine, "k", "nothing", add{}, nil)
	s.submit(mine, "k", "debit", add{N: 1}, goferry.ErrMismatch)

	s.submit(mine, "k", "cached", add{}, nil)
	s.submit(other, "k", "second writer", add{N: 5}, nil)
	s.submit(mine, "k", "needs that", add{N: -5}, nil)

	s.submit(mine, "k", "before the deletion", add{N: 9}, nil)
	assert.Must(s, other.Delete(s.Context(), "k"))
	s.submit(other, "k", "recreated", add{N: 1}, nil)
	s.submit(mine, "k", "needs the old state", add{N: -9}, errNegative)
	s.wantSum(mine, "k", 1)
}

// cachedHeadsUnderLoad has two processes repeat every debit, in commits that share transactions.
func cachedHeadsUnderLoad(s scene) {
	services := []*counters{open(s, counter()), open(s, counter())}
	var all sync.WaitGroup
	for n := range 16 {
		all.Go(func() {
			key := fmt.Sprint(n)
			s.submit(services[0], key, "credit", add{N: 6}, nil)
			for i := range 12 {
				assert.DeepEqual(s, s.submit(services[i/3%2], key, fmt.Sprint(i/2), add{N: -1}, nil).Offset, int64(1+i/2))
			}
			s.wantSum(services[0], key, 0)
		})
	}
	all.Wait()
}
