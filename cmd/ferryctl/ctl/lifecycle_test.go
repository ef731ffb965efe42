package ctl_test

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

// shop is a file with one service, which counts its events.
type shop struct {
	*testing.T
	path string
	db   goferry.DB
}

func newShop(t *testing.T) shop {
	s := shop{T: t, path: filepath.Join(t.TempDir(), "shop.db")}
	db, err := sqlite.Open(t.Context(), s.path, sqlite.Config{})
	assert.Must(s, err)
	t.Cleanup(func() { assert.Must(s, db.Close()) })
	s.db = db
	return s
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
	assert.Must(s, err)
	assert.Must(s, orders.WaitIdle(s.Context()))

	state, _, err := orders.State(s.Context(), key)
	assert.Must(s, err)
	assert.Must(s, orders.Close(s.Context()))
	return state
}

func (s shop) ferryctl(command string, args ...string) {
	s.Helper()
	assert.Must(s, s.tryFerryctl(command, args...))
}

// tryFerryctl returns an error with the exit status and the output, unless the command succeeds.
func (s shop) tryFerryctl(command string, args ...string) error {
	out, err := exec.Command("ferryctl", append([]string{command, s.path}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// prefixed is a wrapper that keeps the services of one tenant apart.
type prefixed struct {
	goferry.DB
	prefix string
}

func (p prefixed) Kind(name string) durable.Kind { return p.DB.Kind(p.prefix + name) }

func removing(d goferry.Definition[int, int, int]) goferry.Definition[int, int, int] {
	d.Retention = goferry.Retention{Entries: time.Hour, IDs: time.Hour}
	d.Finished = func(int) bool { return true }
	return d
}

// runRetention runs d with Finished, until a pass has stored its progress.
func (s shop) runRetention(d goferry.Definition[int, int, int]) {
	s.Helper()
	orders, err := goferry.Open(s.Context(), s.db, removing(d))
	assert.Must(s, err)

	for progress := (durable.StoredLog{}); progress.Len == 0; {
		progress, err = s.db.Kind("goferry.retention").ReadLog(s.Context(), "orders", nil)
		assert.Must(s, err)
	}
	assert.Must(s, orders.Close(s.Context()))
}

func emptyRoute() goferry.View[int] {
	return goferry.Route("pay", "orders", func(goferry.Entry[int]) []goferry.Send[int, int] { return nil }).Since(time.Unix(0, 0))
}

// storeOldPayment stores an entry that is years old, with a command for the key "bank". If delivered is set, the
// checkpoint has passed it, and the destination has forgotten its ID.
func (s shop) storeOldPayment(delivered bool) {
	s.run(counting(emptyRoute()), "bank")

	logs := s.db.Kind("orders")
	paid := `{"time":1700000000000000,"routes":["pay"],"sends":[{"route":"pay","service":"orders","to":"bank","command":{"data":1}}]}`
	_, marks, err := logs.CommitLog(s.Context(), "order", 0, []byte(`{"version":0,"state":0}`), []durable.StoredEntry{{ID: "1", Body: []byte(paid)}})
	assert.Must(s, err)

	if delivered {
		_, err = logs.MoveMark(s.Context(), "order", marks[0], backends.Move{Shown: 1})
		assert.Must(s, err)
	}
}

// Law ADroppedRouteRepeatsNothing.
func TestADroppedRouteRepeatsNothing(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"", "tenant."} {
		s := newShop(t)
		s.db = prefixed{s.db, prefix}
		s.storeOldPayment(true)
		s.ferryctl("drop", "goferry:route:pay", "-force")

		if payments := s.run(counting(emptyRoute()), "bank"); payments != 0 {
			t.Errorf("with the prefix %q, got %d payments after the route returned, want 0", prefix, payments)
		}
	}
}

func TestADropWithoutForceSaysThatItWouldBeRefused(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.storeOldPayment(false)
	assert.ErrorContains(s, s.tryFerryctl("drop", "goferry:route:pay"), "has not delivered")
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestGoferrysOwnLogsCannotBeErased(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.runRetention(counting())

	for _, key := range []string{"goferry:removes", "orders"} {
		assert.ErrorContains(s, s.tryFerryctl("delete", key, "-force"), "goferry's own data")
		assert.ErrorContains(s, s.tryFerryctl("trim", key, "1", "-state-version", "0", "-force"), "goferry's own data")
	}
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestARemakeThatLosesRowsOrRepeatsCommandsIsReported(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	copyTo := func(args ...string) error {
		return s.tryFerryctl("copy", append(args, filepath.Join(t.TempDir(), "copy.db"))...)
	}

	d := counting(emptyRoute(), goferry.Subscription("revenue", func(context.Context, goferry.Entry[int]) error { return nil }))
	s.run(d, "order")
	assert.Must(s, copyTo("-remake", "revenue", "-remake", "goferry:route:pay"))

	s.runRetention(d)
	assert.Must(s, copyTo())
	assert.ErrorContains(s, copyTo("-remake", "revenue"), "exit status 1: orders revenue will miss every finished key")
	assert.ErrorContains(s, copyTo("-remake", "revenue", "-kind", "orders", "-json"), `"removed": [`)
	assert.ErrorContains(s, copyTo("-remake", "goferry:route:pay"), "would repeat its commands")
}

// Law DeletionAfterRemoval.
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
	d = removing(d)
	s.run(d, "order")

	s.ferryctl("delete", "order", "-force")
	s.run(d, "order")

	if len(tombstones) == 0 || <-tombstones != "order" {
		t.Error("the view got no tombstone for the key")
	}
}
