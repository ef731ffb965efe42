package ctl_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
)

// shop is a file with one service, which counts its events.
type shop struct {
	*testing.T
	path string
	db   *sqlite.DB
}

func newShop(t *testing.T) shop {
	s := shop{T: t, path: filepath.Join(t.TempDir(), "shop.db")}
	db, err := sqlite.Open(t.Context(), s.path, sqlite.Config{})
	s.must(err)
	t.Cleanup(func() { s.must(db.Close()) })
	s.db = db
	return s
}

func (s shop) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func counting(views ...goferry.View[int]) goferry.Definition[int, int, int] {
	d := goferry.Define("orders", func(_, n int) ([]int, error) { return []int{n}, nil }, func(count, _ int) int { return count + 1 })
	d.Views = views
	return d
}

// run opens the service until it is idle, and returns the state of key.
func (s shop) run(d goferry.Definition[int, int, int], key string) int {
	s.Helper()
	orders, err := goferry.Open(s.Context(), s.db, d)
	s.must(err)
	s.must(orders.WaitIdle(s.Context()))

	state, _, err := orders.State(s.Context(), key)
	s.must(err)
	s.must(orders.Close(s.Context()))
	return state
}

func (s shop) ferryctl(command string, args ...string) {
	s.Helper()
	if out, err := exec.Command("ferryctl", append([]string{command, s.path}, args...)...).CombinedOutput(); err != nil {
		s.Fatalf("%v: %s", err, out)
	}
}

// L151: the entry is years old, and its destination has no ID that could stop the command.
func TestADroppedRouteRepeatsNothing(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	d := counting(goferry.Route("pay", "orders", func(goferry.Entry[int]) []goferry.Send[int, int] { return nil }).Since(time.Unix(0, 0)))
	s.run(d, "bank")

	paid := `{"time":1700000000000000,"routes":["pay"],"sends":[{"route":"pay","service":"orders","to":"bank","command":{"data":1}}]}`
	_, _, err := s.db.Kind("orders").CommitLog(t.Context(), "order", 0, []byte(`{"version":0,"state":0}`), []durable.StoredEntry{{ID: "1", Body: []byte(paid)}})
	s.must(err)
	s.ferryctl("drop", "goferry:route:pay", "-force")

	if payments := s.run(d, "bank"); payments != 0 {
		t.Errorf("got %d payments after the route returned, want 0", payments)
	}
}

// L152.
func TestDeleteOfARemovedKey(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	tombstones := make(chan string, 10)
	d := counting(goferry.Subscription("addresses", func(_ context.Context, e goferry.Entry[int]) error {
		if e.Deleted {
			tombstones <- e.Key
		}
		return nil
	}))
	d.Retention = goferry.Retention{Entries: time.Hour, IDs: time.Hour}
	d.Finished = func(int) bool { return true }
	s.run(d, "order")

	s.ferryctl("delete", "order", "-force")
	s.run(d, "order")

	if len(tombstones) == 0 || <-tombstones != "order" {
		t.Error("the view got no tombstone for the key")
	}
}
