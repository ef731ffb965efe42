package service

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

// errAddedAfterTrim is short enough to be stored whole as the reason of a stall.
var errAddedAfterTrim = errors.New("the view was added after a trim of this key: " +
	"build it from the states unless it needs no history, and then give it Since(time.Unix(0, 0))")

// needingHistory wraps view so that it fails for a key whose first entries were trimmed before the view was added.
// A total that it computed from the other entries would be wrong.
func needingHistory(view envelope.View) envelope.View {
	project := view.Project

	view.Project = func(store envelope.Store, ctx context.Context, key string, log envelope.Log) (projected.Projection[string], error) {
		mark, _ := log.Mark(view.Name)
		lacks, err := lacksHistory(ctx, store, key, mark)
		if err != nil {
			return nil, err
		}
		if !lacks {
			return project(store, ctx, key, log)
		}

		if reason := errAddedAfterTrim.Error(); mark.Stall != reason {
			// The stall only tells ferryctl the cause. If the write fails, the next attempt repeats it.
			_, _ = store.Move(ctx, key, mark, backends.Move{Shown: mark.Shown, Stall: reason, Age: backends.KeepAge})
		}
		return nil, errAddedAfterTrim
	}
	return view
}

// lacksHistory reports whether the view of mark is about to begin key without entries that it would need.
func lacksHistory(ctx context.Context, store envelope.Store, key string, mark backends.Mark) (bool, error) {
	beginsAfterTrim := mark.First > 0 && mark.Shown == mark.First
	if !beginsAfterTrim {
		return false, nil
	}

	for row, err := range store.Entries(ctx, key, mark.First, mark.First+1) {
		// If the log begins with a deletion, the view does not need the entries before it.
		return err == nil && !envelope.IsTombstone(row.ID), err
	}
	return false, nil
}
