package ctl

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/internal/service/stuck"
)

// checkRemade rejects a -remake that names no view of the source's logs, or that could apply commands twice.
func checkRemade(ctx context.Context, source *session) error {
	views, err := source.views(ctx)
	if err != nil {
		return err
	}
	kinds, err := source.allKinds()
	if err != nil {
		return err
	}

	for _, name := range source.StringSlice("remake") {
		if _, err := source.logViewsNamed(ctx, views, name); err != nil {
			return fmt.Errorf("-remake: %w", err)
		}

		deliversCommands := name == stuck.View || stuck.Routed(name)
		if deliversCommands && slices.ContainsFunc(kinds, isRetentionKind) {
			return fmt.Errorf("-remake: %q would repeat its commands, whose IDs retention may have forgotten: it has no table, so omit it", name)
		}
	}
	return nil
}

// remadeWithRemovals returns the views of -remake whose service removes finished keys. A removal leaves no trace, so
// there is no telling how many keys their backfill will miss.
func remadeWithRemovals(ctx context.Context, source *session) ([]view, error) {
	views, err := source.views(ctx)
	if err != nil {
		return nil, err
	}

	var found []view
	for _, v := range views {
		if !slices.Contains(source.StringSlice("remake"), v.View) {
			continue
		}

		removes, err := source.removesKeys(ctx, v.Kind)
		if err != nil {
			return nil, err
		}
		if removes {
			found = append(found, v)
		}
	}
	return found, nil
}
