package stepcheck

import (
	"cmp"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/reach"
)

// noteRefusal notes that the commit of added has failed with err.
func (h *history[S, I, Row]) noteRefusal(added []entry, err error) {
	// In production, a full outbox is retried, and a batch that is too large is split.
	onlyDelays := errors.Is(err, outbox.ErrFull) || len(added) > 1 && errors.Is(err, backends.ErrTooLarge)
	if !isRefusal(err) || onlyDelays {
		return
	}

	h.reached.firstRefusal = cmp.Or(h.reached.firstRefusal, err.Error())
	for _, e := range added {
		if len(added) == 1 {
			h.refusedAlone[e.input] = true
		} else {
			h.refusedInBatch[e.input] = true
		}
	}
}

// countCommits counts what has become of each input of an ended history, however often it was submitted.
func (h *history[S, I, Row]) countCommits() {
	stored := map[int]bool{}
	for _, e := range h.committed.entries {
		stored[e.input] = true
	}

	for n, in := range h.model.inputs {
		var commits reach.Commits
		if stored[n] {
			commits.Stored = 1
		}

		switch {
		case h.refusedAlone[n]: // In another state, the input may have had a row that was stored.
			commits.Refused = 1
		case h.refusedInBatch[n] && !stored[n]:
			commits.InRefusedBatch = 1
		}

		h.reached.commits.Add(commits)
		if h.broken == nil && commits != (reach.Commits{}) {
			h.kinds.CountCommits(in.value, commits)
		}
	}
}
