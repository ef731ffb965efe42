package sim

import (
	"fmt"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/goferry/goferry/sim/internal/kit"
)

// faults tests a store with what goes wrong outside of it: in its process, on its disk, in its
// network.
type faults struct {
	has    kit.Has
	seed   uint64
	newKey func() (int, any)
	limits []kit.Limit
	open   func(t *testing.T) *kit.Store
	child  Child[*kit.Store]
	server Server[*kit.Store]
	// childTried says that the parts with a child have been run before.
	childTried bool
	// unreached names the functions that did not fail when their context expired.
	unreached []string
	// gaps are what earlier parts of the test could not try.
	gaps []kit.Gap
	// longerKeys, unless it is nil, says how long the keys have been. Some faults make longer ones, so it is called last.
	longerKeys func() kit.Gap
	// ownState says that the kit has defined the record.
	ownState bool
	// ownPipeline says that the pipeline is that of package outbox, which the user need not test.
	ownPipeline bool
}

// run tries each fault that the fields of the Kit allow, in a subtest. At the end it logs what was
// not tried, and why.
func (f faults) run(t *testing.T) {
	t.Helper()
	var untried strings.Builder
	table := tabwriter.NewWriter(&untried, 0, 0, 2, ' ', 0)
	not := func(what, why string) { fmt.Fprintf(table, "\n  %s\t%s", what, why) }
	for _, part := range []struct {
		name, needs string
		given       bool
		try         func(*testing.T) error // Nil if an earlier part of the test has tried it.
	}{
		{"a view", "ForProjected or ForRows", f.has.View, nil},
		{"crashes between row writes", "ForRows", f.has.Rows || !f.has.View || f.ownPipeline, nil},
		{"state other than IDs", "ForStep with Codec", f.ownState || f.ownPipeline, nil},
		{"errors inside " + strings.Join(f.unreached, ", "), "Server.Dial, or requests that fail when their context ends", len(f.unreached) == 0 || f.server.Dial != nil, nil},
		{"delete and create again", "Delete", f.has.Delete, nil},
		{"parked records", "Park", f.has.Park, nil},
		{"durability over a restart", "Reopen", f.has.Reopen, nil},
		{"two handles on the same data", "SecondHandle, if several processes may use the store", f.has.Second, nil},
		{"limits", "Limit", len(f.limits) > 0, f.checkLimits},
		{"killed processes", "Child", f.child.Open != nil, f.kills},
		{"power cuts", "Child.PowerCuts", f.child.Open != nil && f.child.PowerCuts, f.powerCuts},
		{"slow syncs", "Child.SyncFaults", f.child.Open != nil && f.child.SyncFaults, f.slowSyncs},
		{"failing syncs", "Child.SyncFaults", f.child.Open != nil && f.child.SyncFaults, f.failingSyncs},
		{"lost requests and replies", "Server.Dial", f.server.Dial != nil, f.losses},
		{"connections cut at random", "Server.Dial", f.server.Dial != nil, f.cuts},
		{"killed servers", "Server.Start", f.server.Start != nil, f.serverKills},
	} {
		switch {
		case !part.given:
			not(part.name, "needs "+part.needs)
		case part.try == nil, f.childTried && strings.HasPrefix(part.needs, "Child"):
		case t.Failed():
			not(part.name, "an earlier part failed")
		default:
			t.Run(part.name, func(t *testing.T) {
				if err := part.try(t); err != nil {
					not(part.name, err.Error())
				}
			})
		}
	}
	for _, gap := range f.gaps {
		not(gap.What, gap.Why)
	}
	if f.longerKeys != nil {
		gap := f.longerKeys()
		not(gap.What, gap.Why)
	}
	not("a replica that lags", "no field adds this: make sure that reads are current")
	table.Flush() // Writes to a Builder, which never fails.
	t.Logf("sim: not tried:%s", untried.String())
}

func (f faults) fail(t *testing.T, v *kit.Violation) {
	t.Helper()
	fail(t, inUsersTerms(v, f.ownPipeline))
}

func (f faults) checkLimits(t *testing.T) error {
	for n, l := range f.limits {
		t.Run(fmt.Sprintf("%d %v", n+1, l.Err), func(t *testing.T) {
			if v := l.Check(t.Context(), f.open(t)); v != nil {
				f.fail(t, v)
			}
		})
	}
	return nil
}
