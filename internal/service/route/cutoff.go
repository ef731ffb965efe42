package route

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
)

// afterCutoff returns the rows that route must deliver. The checkpoints of a route that was dropped start over when it
// returns, so they no longer say that. The destination may have forgotten the IDs of the old commands.
//
// Other processes can drop and register the route at any time, so the drop is not cached. It is recorded before the
// old checkpoints are deleted, and read here after the new one. Recent rows need no read, which keeps it out of the way
// of a route that has caught up. See internal/service/DESIGN.md#dropped-routes.
func (r *Router) afterCutoff(ctx context.Context, route Route, rows []envelope.Row) ([]envelope.Row, error) {
	latestCutoff := facts.LatestCutoff()
	isOld := func(row envelope.Row) bool { return row.Entry.Time < latestCutoff }
	if !slices.ContainsFunc(rows, isOld) {
		return rows, nil
	}

	drop, err := r.LastDrop(ctx, route.View())
	if err != nil {
		return nil, fmt.Errorf("check whether the route %q was dropped: %w", route.Name, err)
	}

	isIgnored := func(row envelope.Row) bool {
		ruleHasRun := slices.Contains(row.Entry.Routes, route.Name)
		if !ruleHasRun && !route.HasStart {
			// Without Since, the rule would act on everything that happened while the route was gone.
			return row.Entry.Time < drop.Resumed
		}
		return row.Entry.Time < drop.Cutoff()
	}
	return slices.DeleteFunc(slices.Clone(rows), isIgnored), nil
}
