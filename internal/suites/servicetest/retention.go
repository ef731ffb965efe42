package servicetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/internal/assert"
)

func init() { cases["retention"] = retention }

// retention has two processes, an idle key, a key that Trim has left, and one that a view holds up.
func retention(s scene) {
	var repaired atomic.Bool
	d := counter(goferry.Subscription("slow", func(_ context.Context, e entry) error {
		if e.Key == "held" && !repaired.Load() {
			return errors.New("down")
		}
		return nil
	}))
	plain := open(s, d)
	for i := range 12 {
		s.submit(plain, []string{"held", "idle", "trimmed"}[i%3], fmt.Sprint(i/3), add{N: 1}, nil)
	}
	s.await("a trim", func() bool { first, _ := plain.Trim(s.Context(), "trimmed", 2); return first == 2 })
	d.Retention = goferry.Retention{Entries: time.Second, IDs: 2 * time.Second}
	service, other := open(s, d), open(s, d)
	runsAgain := func(key, id string) {
		s.await("the ID to be forgotten", func() bool {
			result, err := other.Submit(s.Context(), key, id, add{N: 1})
			return err == nil && result.Offset == 4
		})
		s.wantSum(service, key, 5)
	}
	runsAgain("idle", "2")
	runsAgain("trimmed", "0")
	s.await("a report", func() bool {
		return strings.Contains(fmt.Sprint(service.Health(s.Context(), time.Hour)), `"slow" lacks an expired`)
	})
	assert.DeepEqual(s, s.submit(service, "held", "0", add{N: 1}, nil).Offset, 0)
	repaired.Store(true)
	runsAgain("held", "0")
	s.await("health", func() bool { return service.Health(s.Context(), time.Hour) == nil })
	if !s.store.Virtual { // Memory has no Kind.
		view, keys := audit.Service(s.db.Kind("counter"), d, "slow", func(_ context.Context, entries []entry) (map[string]bool, error) {
			return map[string]bool{entries[0].ID: true, entries[len(entries)-1].ID: true}, nil
		})
		summary, err := view.Verify(s.Context(), keys(s.Context()))
		assert.Must(s, err)
		assert.DeepEqual(s, []int{summary.Entries + summary.Trimmed, summary.Missing}, []int{15, 0})
	}
}
