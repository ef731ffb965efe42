package sim

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
)

type (
	listStore    = *memory.Store[string, []string, []string]
	listRowStore = *memory.RowStore[string, []string, string, string]
)

func listKit() *ContractKit[listStore] {
	return ForViewStore(func(*testing.T) listStore { return memory.New[string](slices.Clone[[]string]) }, listStore.View)
}

// expectReopen returns an option that fails t unless the suite uses it.
func expectReopen[R any](t *testing.T) Power {
	var used atomic.Bool
	t.Cleanup(func() {
		if !used.Load() {
			t.Error("the store was never reopened")
		}
	})
	return WithReopen(func(_ *testing.T, env R) R { used.Store(true); return env })
}

func TestDeprecatedSuites(t *testing.T) {
	t.Parallel()
	k := listKit()
	TestStore(t, k.write, k.Open, k.Failure, k.Key, k.Input, k.Log, k.View, k.PendingKeys,
		expectReopen[listStore](t), WithVirtualTime(), WithHistories(20))

	open := func(*testing.T) listRowStore { return memory.NewRows[string](EachName, strings.Clone) }
	TestRowStore(t, contractFold[listRowStore](), k.write.Pending,
		backends.RowsOf(EachName), listRowStore.Missing, listRowStore.Put, listRowStore.Clear,
		open, k.Failure, k.Key, k.Input, k.Log, listRowStore.Rows, listRowStore.PendingKeys,
		expectReopen[listRowStore](t), WithVirtualTime(), WithHistories(20))
}

func TestDeprecatedPowers(t *testing.T) {
	t.Parallel()
	var k *ContractKit[listStore]
	same := func(_ *testing.T, s listStore) listStore { return s }
	open := func(*testing.T, string) listStore { return nil }
	start := func(*testing.T, string) *exec.Cmd { return nil }
	serve := func(*testing.T) (listStore, func(), func()) { return nil, nil, nil }
	tests := map[string]struct {
		power Power
		isSet func() bool
	}{
		"delete":    {WithDelete(listStore.Delete), func() bool { return k.Delete != nil }},
		"reopen":    {WithReopen(same), func() bool { return k.Reopen != nil }},
		"second":    {WithSecondHandle(same), func() bool { return k.SecondHandle != nil }},
		"child":     {WithChild(start, open), func() bool { return k.Child.Start != nil && k.Child.Open != nil }},
		"cuts":      {WithPowerCuts(), func() bool { return k.Child.PowerCuts }},
		"syncs":     {WithSyncFaults(), func() bool { return k.Child.SyncFaults }},
		"dial":      {WithDial((*testing.T).Name, open), func() bool { return k.Server.Address != nil && k.Server.Dial != nil }},
		"server":    {WithServer(serve), func() bool { return k.Server.Start != nil }},
		"limit":     {WithLimit(backends.ErrTooLarge, strings.Fields, strings.Fields), func() bool { return len(k.limits) == 1 }},
		"virtual":   {WithVirtualTime(), func() bool { return k.VirtualTime }},
		"histories": {WithHistories(3), func() bool { return k.Histories == 3 }},
		"seed":      {WithSeed(7), func() bool { return k.Seed == 7 }},
		"seed 0":    {WithSeed(0), func() bool { return k.Seed == 1 }},
	}
	for name, test := range tests {
		k = ForProjected(listKit().write)
		if err := k.apply([]Power{test.power}); err != nil || !test.isSet() {
			t.Errorf("%s: the field is not set: %v", name, err)
		}
	}
	for name, power := range map[string]Power{"WithDelete": WithDelete(listRowStore.Delete), "WithLimit": WithLimit[int, int](nil, nil, nil)} {
		if err := k.apply([]Power{power}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s for another store: got %v, want an error that names it", name, err)
		}
	}
}

// This test is not parallel, because it sets the environment.
func TestDeprecatedWriteForever(t *testing.T) {
	t.Setenv(firstKey, "0")
	synctest.Test(t, func(t *testing.T) {
		k := listKit()
		k.write.Fold.Read = func(listStore, context.Context, string) (none backends.Record[[]string], _ error) {
			return none, errors.ErrUnsupported
		}
		if err := WriteForever(k.write, k.Open(t), k.Key, k.Input); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("got %v, want the error of the store", err)
		}
	})
}
