package logs

import (
	"context"
	"strings"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/sim/internal/explore"
)

// Audited checks law AccurateAudits. No history loses a row, so an audit that finds one wrong has told
// an untruth.
const Audited explore.Law = "audits tell the truth"

// audit compares the log with the first view of the process.
func (p *process) audit(ctx context.Context) error {
	view := audit.Entries(p, tail(p.names[0]), (*process).find)
	for found, err := range view.Compare(ctx, key) {
		switch {
		case err != nil:
			return err
		case len(found.Missing)+len(found.Different)+len(found.Orphaned) > 0:
			p.h.broke(Audited, "%s: an audit says that %+v", p.Name, found)
		case len(found.Late) > 0:
			p.h.seen["late in an audit"]++
		default:
			p.h.seen["all shown in an audit"]++
		}
	}
	return nil
}

// find returns the entries that have a row.
func (p *process) find(ctx context.Context, _ string, page []entry) (map[string]bool, error) {
	return ask(p, ctx, "look", false, func() (map[string]bool, error) {
		found := map[string]bool{}
		for _, at := range page {
			if strings.Contains(p.h.views[p.names[0]], at.ID) {
				found[at.ID] = true
			}
		}
		return found, nil
	})
}
