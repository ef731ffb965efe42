package etcdtest_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// common is the cluster for all tests that do not stop nodes. Each test has its own prefix.
var common *etcdtest.Cluster

// calm is for tests in which a call must not fail because of an election. With the default timeout
// there could be one on a busy machine, where a leader may be silent for a second.
var calm = etcdtest.Config{ElectionTimeout: 5 * time.Second}

// TestMain runs the tests, or one of parts if its environment variable is set.
func TestMain(m *testing.M) {
	for name, be := range parts {
		if arg, ok := os.LookupEnv(name); ok {
			fmt.Fprintln(os.Stderr, be(arg))
			os.Exit(1)
		}
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	flag.Parse()
	preset("rapid.checks", "10") // Each step of a model makes a dozen calls to the cluster.
	dir, err := os.MkdirTemp("", "etcdtest")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if common, err = etcdtest.Start(dir, calm); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := m.Run()
	common.Close()
	// The nodes do not close the idle connections that net/http keeps between them.
	if err := goleak.Find(
		goleak.IgnoreAnyFunction("net/http.(*conn).serve"),
		goleak.IgnoreAnyFunction("net/http.(*connReader).backgroundRead"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
	); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// preset sets a flag unless the command line has set it.
func preset(name, value string) {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if given {
		return
	}
	if err := flag.Set(name, value); err != nil {
		panic(err)
	}
}

var prefixes atomic.Int64

// newPrefix returns a new prefix. It is not made from the name of the test, because a test runs
// several times with -count.
func newPrefix() string { return fmt.Sprintf("test%d/", prefixes.Add(1)) }

// open returns a DB with a new prefix.
func open(t *testing.T, endpoints ...string) *etcd.DB {
	t.Helper()
	return openAs(t, newPrefix(), endpoints...)
}

func openAs(t *testing.T, prefix string, endpoints ...string) *etcd.DB {
	t.Helper()
	return openWith(t, clientv3.Config{Endpoints: endpoints}, etcd.Config{Prefix: prefix, Timeout: 10 * time.Second})
}

// openWith retries timeouts: Open writes to the cluster, and some tests need a short Config.Timeout.
func openWith(t *testing.T, client clientv3.Config, config etcd.Config) (db *etcd.DB) {
	t.Helper()
	var err error
	storetest.Until(t, "an Open within its timeout", func() bool {
		db, err = etcd.Open(t.Context(), client, config)
		return !errors.Is(err, etcd.ErrTimeout) && !errors.Is(err, context.DeadlineExceeded)
	})
	assert.Must(t, err)
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return db
}

// start starts a cluster that only this test uses.
func start(t *testing.T, config etcdtest.Config) *etcdtest.Cluster {
	t.Helper()
	cluster, err := etcdtest.Start(t.TempDir(), config)
	assert.Must(t, err)
	t.Cleanup(cluster.Close)
	return cluster
}

func leaderOf(t *testing.T, cluster *etcdtest.Cluster) (leader int) {
	t.Helper()
	storetest.Until(t, "a leader", func() bool {
		leader = cluster.Leader()
		return leader >= 0
	})
	return leader
}

// fenceOf reads a record until that succeeds, and returns its fence. Then the cluster has a leader,
// and the store has an open connection.
func fenceOf(t *testing.T, store *rowStore, key string) (fence backends.Fence) {
	t.Helper()
	storetest.Until(t, "a successful read", func() bool {
		record, err := store.Read(t.Context(), key)
		if err != nil && !errors.Is(err, backends.ErrUnknown) {
			t.Fatal(err)
		}
		fence = record.Fence
		return err == nil
	})
	return fence
}

// through starts a proxy for each endpoint. It returns the proxies and their addresses.
func through(t *testing.T, endpoints []string) (proxies []*proxy.Proxy, addresses []string) {
	t.Helper()
	for _, endpoint := range endpoints {
		p, err := proxy.New("tcp", endpoint)
		assert.Must(t, err)
		t.Cleanup(func() { p.Close() })
		proxies, addresses = append(proxies, p), append(addresses, p.Addr().String())
	}
	return proxies, addresses
}

var kinds = storetest.Kinds(
	func(db *etcd.DB) storetest.Views { return newViews(db) }, newRows)

type rowStore = durable.RowStore[string, storetest.Log, string, storetest.Entry]

func newViews(db *etcd.DB) *durable.Store[string, storetest.Log, []storetest.Entry] {
	return durable.New[string](db.Kind("test"), storetest.Show)
}

func newRows(db *etcd.DB) *rowStore {
	return durable.NewRows[string](db.Kind("test"), storetest.Of, storetest.Entry.Ident)
}

func TestStore(t *testing.T) {
	t.Parallel()
	enginetest.Records(t, open(t, common.Endpoints()...).Kind, enginetest.Options{LargeValue: 2 << 20})
}

func TestCancelledCommits(t *testing.T) {
	t.Parallel()
	storetest.Cancelled(t, kinds[0].Of(open(t, common.Endpoints()...)), 5000)
}
