package etcdtest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/sim"
)

type (
	views = storetest.NameViews
	rows  = storetest.NameRows
)

func newNameViews(db *etcd.DB) *views { return storetest.OfNames(db.Kind("test")) }
func newNameRows(db *etcd.DB) *rows   { return storetest.OfNamesInRows(db.Kind("test")) }

func anyBytes(_ string, n int) string { return sim.AnyBytes(n) }

// TestKit runs the kit of the sim package.
func TestKit(t *testing.T) {
	t.Parallel()
	t.Run("views", func(t *testing.T) {
		t.Parallel()
		p := prefix[*views]{newNameViews, newPrefix(), common}
		kit := p.tell(sim.ForViewStore(p.open, (*views).View))
		kit.Server.Start = p.start
		kit.Test(t)
	})
	t.Run("rows", func(t *testing.T) {
		t.Parallel()
		p := prefix[*rows]{newNameRows, newPrefix(), common}
		kit := p.tell(sim.ForRowStore(p.open, (*rows).Rows))
		kit.Child = sim.Child[*rows]{Start: startWriter, Open: leftByWriter, PowerCuts: true}
		kit.Server.Start = p.start
		kit.Limit(backends.ErrTooLarge, entryOf(256<<10), entryOf(700<<10)) // The request for a row has its identity three times.
		kit.Test(t)
	})
}

// The kit also passes on a cluster that has lost one of three nodes, while the clients still have
// its address.
func TestKitWithoutOneNode(t *testing.T) {
	t.Parallel()
	cluster := start(t, calm)
	cluster.Kill(leaderOf(t, cluster))
	fenceOf(t, newRows(open(t, cluster.Endpoints()...)), "k")
	p := prefix[*rows]{newNameRows, newPrefix(), cluster}
	kit := sim.ForRowStore(p.open, (*rows).Rows)
	kit.Histories = 50
	kit.Test(t)
}

// prefix has what is needed to open the stores of a kit. They share one prefix in etcd, because a
// kit never uses a key twice.
type prefix[R any] struct {
	of      func(*etcd.DB) R
	name    string
	cluster *etcdtest.Cluster
}

func (p prefix[R]) tell(kit *sim.ContractKit[R]) *sim.ContractKit[R] {
	again := func(t *testing.T, _ R) R { return p.open(t) }
	kit.Input = anyBytes
	kit.SecondHandle, kit.Reopen = again, again
	kit.Server.Address = func(*testing.T) string { return p.cluster.Endpoints()[0] }
	kit.Server.Dial = func(t *testing.T, address string) R { return p.on(t, address) }
	kit.Limit(backends.ErrTooLarge, entryOf(256<<10), entryOf(2<<20))
	return kit
}

func (p prefix[R]) on(t *testing.T, endpoints ...string) R {
	return p.of(openAs(t, p.name, endpoints...))
}

func (p prefix[R]) open(t *testing.T) R { return p.on(t, p.cluster.Endpoints()...) }

// start starts a cluster, and returns functions that kill all of its nodes at once and start them
// again with their data.
func (p prefix[R]) start(t *testing.T) (store R, kill, restart func()) {
	own := startProcesses(t)
	return p.on(t, own.Endpoints()...), func() { own.kill(0, 1, 2) }, func() { own.start(t, 0, 1, 2) }
}

func startWriter(t *testing.T, dir string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), writerProcess+"="+dir)
	return cmd
}

// leftByWriter starts a node with the data that the node of a writer has left.
func leftByWriter(t *testing.T, dir string) *rows {
	cluster, err := etcdtest.Start(dir, alone)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	return newNameRows(openWith(t, clientv3.Config{Endpoints: cluster.Endpoints()}, etcd.Config{}))
}

// entryOf returns a function that makes one entry of so many bytes.
func entryOf(size int) func(key string) []string {
	return func(string) []string { return []string{strings.Repeat("x", size)} }
}
