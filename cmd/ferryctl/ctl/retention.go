package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/admin"
)

// retentionJSON is what status prints about the retention of one service.
type retentionJSON struct {
	Kind string `json:"kind"`
	// LagSeconds is nil if the last process that ran a pass was of release 0.8 or an earlier one.
	LagSeconds      *float64 `json:"lagSeconds"`
	LastPassSeconds float64  `json:"lastPassSeconds"`
	Skipped         int      `json:"skipped"`
}

// retentions describes the retention of the services that the command line asks for.
func (s *session) retentions(ctx context.Context) (all []retentionJSON, err error) {
	kinds, err := s.Kinds(ctx)
	if err != nil {
		return nil, err
	}
	wanted := s.StringSlice("kind")

	for _, kind := range kinds {
		logs, hasLogs := s.Store.Kind(kind).(durable.LogEngine)
		if !hasLogs || !isRetentionKind(kind) {
			continue
		}

		services, err := admin.Retentions(ctx, logs)
		if err != nil {
			return nil, err
		}

		prefix := strings.TrimSuffix(kind, retentionKind)
		for _, r := range services {
			row := retentionJSON{Kind: prefix + r.Service, LastPassSeconds: r.Age.Seconds(), Skipped: r.Skipped}
			if r.LagKnown {
				row.LagSeconds = new(r.Lag.Seconds())
			}
			if len(wanted) == 0 || slices.Contains(wanted, row.Kind) {
				all = append(all, row)
			}
		}
	}
	return all, nil
}

// printRetentions writes a table of all, unless that is empty.
func printRetentions(w io.Writer, all []retentionJSON) {
	if len(all) == 0 {
		return
	}

	ageOf := func(seconds float64) string { return age(time.Duration(seconds * float64(time.Second))) }

	fmt.Fprintln(w, "\nRETENTION\tLAG\tLAST PASS\tSKIPPED")
	for _, r := range all {
		lag := "-"
		if r.LagSeconds != nil {
			lag = ageOf(*r.LagSeconds)
		}
		fmt.Fprintf(w, "%s\t%s\t%s ago\t%d\n", r.Kind, lag, ageOf(r.LastPassSeconds), r.Skipped)
	}
}
