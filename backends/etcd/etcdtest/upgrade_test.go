package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// fixture recreates the keys that a release wrote, under a new prefix, with more lines. A line has
// the revision that created a key, the key and its value.
func fixture(t *testing.T, release, more string) etcd.Config {
	t.Helper()
	text, err := os.ReadFile("testdata/" + release + ".txt")
	assert.Must(t, err)
	prefix, puts := newPrefix(), map[int][]clientv3.Op{}
	for line := range strings.Lines(string(text) + more) {
		var revision int
		var key, value string
		assert.Must(t, assert.Err(fmt.Sscanf(line, "%d %q %q", &revision, &key, &value)))
		puts[revision] = append(puts[revision], clientv3.OpPut(prefix+key, value))
	}
	client := rawClient(t, direct())
	for _, revision := range slices.Sorted(maps.Keys(puts)) {
		assert.Must(t, assert.Err(client.Txn(t.Context()).Then(puts[revision]...).Commit()))
	}
	return etcd.Config{Prefix: prefix, Timeout: storetest.Patience}
}

func direct() clientv3.Config { return clientv3.Config{Endpoints: common.Endpoints()} }

// aroundWrites returns a client that passes the sending of its writes to around.
func aroundWrites(around func(send func() error) error) clientv3.Config {
	client := direct()
	client.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			send := func() error { return invoke(ctx, method, request, reply, conn, opts...) }
			if txn, ok := request.(*etcdserverpb.TxnRequest); ok && txn.Success[0].GetRequestPut() != nil {
				return around(send)
			}
			return send()
		})}
	return client
}

func wantKinds(t *testing.T, db *etcd.DB, want ...string) {
	t.Helper()
	if got, err := db.Kinds(t.Context()); !slices.Equal(got, want) || err != nil {
		t.Errorf("got kinds %q, %v, want %q", got, err, want)
	}
}

func TestUpgrade(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"38d6b10", "b655c3e", "c609059"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			db := openWith(t, direct(), fixture(t, release, ""))
			wantKinds(t, db, etcd.DefaultKind)
			for _, kind := range []string{"p", "r", "v", "x"} { // These must stay apart from the old keys.
				assert.Must(t, assert.Err(db.Kind(kind).Commit(t.Context(), "k", 0, durable.StoredRecord{Behind: true})))
			}
			wantKinds(t, db, etcd.DefaultKind, "p", "r", "v", "x")
			storetest.FixtureRecords(t, db.Kind(etcd.DefaultKind), release)
		})
	}
}

// A tool does not choose the kind. The application does, and the choice is stored.
func TestLegacyKind(t *testing.T) {
	t.Parallel()
	config := fixture(t, "38d6b10", "")
	tool, named := config, config
	tool.Existing, named.LegacyKind = true, "accounts"
	wantKinds(t, openWith(t, direct(), tool), etcd.DefaultKind)
	wantKinds(t, openWith(t, direct(), named), "accounts")
	store := durable.New[string](openWith(t, direct(), config).Kind("accounts"), func([]string) string { return "" })
	if lag, err := store.Lag(t.Context()); lag.Pending != 3 || lag.Age == 0 || err != nil {
		t.Errorf("got %+v, %v, want 3 keys, pending since the upgrade", lag, err)
	}
}

func TestKindsNamedLikeOldFolders(t *testing.T) {
	t.Parallel()
	config := fixture(t, "b655c3e", `1 "r/r/k" ""`+"\n"+`1 "v/r/k" ""`)
	config.LegacyKind = "old"
	wantKinds(t, openWith(t, direct(), config), etcd.DefaultKind, "r", "v")
}

// The upgrade is one write, so these are all the ways in which it can be interrupted.
func TestUpgradeInterrupted(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]func(rival etcd.Config, send func() error) error{
		"request lost": func(etcd.Config, func() error) error { return rpctypes.ErrGRPCTimeout },
		"reply lost":   func(_ etcd.Config, send func() error) error { send(); return rpctypes.ErrGRPCTimeout },
		"no space":     func(etcd.Config, func() error) error { return rpctypes.ErrGRPCNoSpace },
		"overtaken":    func(rival etcd.Config, send func() error) error { openWith(t, direct(), rival); return send() },
	} {
		config, writes, want := fixture(t, "38d6b10", ""), 0, etcd.DefaultKind
		rival := config
		if name == "overtaken" {
			rival.LegacyKind, want = "rival", "rival"
		}
		db := openWith(t, aroundWrites(func(send func() error) error {
			if writes++; writes == 1 {
				return first(rival, send)
			}
			return send()
		}), config)
		wantKinds(t, db, want)
		storetest.FixtureRecords(t, openWith(t, direct(), config).Kind(want), "38d6b10")
	}
}

func TestUpgradeRejected(t *testing.T) {
	t.Parallel()
	tests := []struct{ key, value, kind, want string }{
		{"format", `{"version":2,"legacyKind":[]}`, "", "version 2, not 1"},
		{"format", "yaml", "", "another program"},
		{"format", `{"version":1,"legacyKind":"a"}`, "b", `already belong to the kind "a"`},
		{"default/r/k", "", "", "name an unused one in Config.LegacyKind"},
		{"p/r/k", "", "", `the kind "p" shares its folder`},
		{"other", "", "a/b", "Config.LegacyKind is not"},
	}
	for i, tt := range tests {
		config := fixture(t, "38d6b10", fmt.Sprintf("1 %q %q", tt.key, tt.value))
		config.LegacyKind = tt.kind
		_, err := etcd.Open(t.Context(), direct(), config)
		if !strings.Contains(fmt.Sprint(err), tt.want) || errors.Is(err, etcd.ErrNewerSchema) != (i == 0) {
			t.Errorf("got %v, want %s", err, tt.want)
		}
	}
}
