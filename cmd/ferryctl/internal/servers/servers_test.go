// Package servers runs the scripts of ferryctl on the stores that are servers.
package servers

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"

	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/cmd/ferryctl/ctl"
	"github.com/goferry/goferry/cmd/ferryctl/internal/script"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"ferryctl": func() { ctl.Main() }, "stockctl": stockctl})
}

// stockctl has a view of the kind "stock", which it must never open.
func stockctl() { ctl.Main(ctl.Records[string, string]("stock", nil)) }

const scripts = "../../ctl/testdata/"

// Every store is copied to one of its own sort and to one of another.
func TestScripts(t *testing.T) {
	t.Parallel()
	server, err := pgserver.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	cluster, err := etcdtest.Start(t.TempDir(), etcdtest.Config{Nodes: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)

	var n atomic.Int64 // Every store is new.
	sqlite := func() string { return fmt.Sprintf("store%d.db", n.Add(1)) }
	postgres := func() string {
		return fmt.Sprintf("postgres:///postgres?host=%s&user=postgres&schema=s%d", filepath.Dir(server.Socket()), n.Add(1))
	}
	etcd := func() string { return fmt.Sprintf("etcd://%s/s%d", cluster.Endpoints()[0], n.Add(1)) }
	encrypted, certificate := encrypt(t, cluster.Endpoints()[0])
	etcds := func() string { return fmt.Sprintf("etcds://%s/s%d?cacert=%s", encrypted, n.Add(1), certificate) }
	tests := []struct {
		name, dir string
		from, to  func() string
	}{
		{"postgres to postgres", scripts + "records", postgres, postgres},
		{"etcd to etcd", scripts + "records", etcd, etcd},
		{"postgres to etcd", scripts + "records", postgres, etcd},
		{"etcd to sqlite", scripts + "records", etcd, sqlite},
		{"etcd with TLS", scripts + "records", etcds, etcds},
		{"pipelines on postgres", scripts + "pipelines", postgres, sqlite},
		{"pipelines on etcd", scripts + "pipelines", etcd, sqlite},
		{"logs to postgres", scripts + "logs", sqlite, postgres},
		{"logs to etcd", "testdata/refused", postgres, etcd},
		{"a table of the user", "testdata/usertable", postgres, postgres},
		{"logs from postgres", scripts + "logs", postgres, sqlite},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			script.Run(t, test.dir, addresses(test.from, test.to))
		})
	}
	t.Run("a damaged store", func(t *testing.T) {
		t.Parallel()
		script.Run(t, "testdata/damaged", func(env *testscript.Env) error {
			database := "postgres:///postgres?user=postgres&host=" + filepath.Dir(server.Socket())
			env.Setenv("DATABASE", database)
			env.Setenv("STORE", database+"&schema=damaged")
			env.Setenv("PATH", env.Getenv("PATH")+":"+server.Programs())
			return nil
		})
	})
	t.Run("forms of addresses", func(t *testing.T) {
		t.Parallel()
		script.Run(t, "testdata/addresses", func(env *testscript.Env) error {
			env.Setenv("SOCKETS", filepath.Dir(server.Socket()))
			env.Setenv("ESCAPED", url.PathEscape(filepath.Dir(server.Socket())))
			return nil
		})
	})
}

func addresses(from, to func() string) func(*testscript.Env) error {
	return func(env *testscript.Env) error {
		env.Setenv("STORE", from())
		env.Setenv("COPY", to())
		return nil
	}
}

// encrypt serves what the server at address does, with TLS, and returns where, and the file of the
// certificate.
func encrypt(t *testing.T, address string) (encrypted, certificate string) {
	info, err := transport.SelfCert(zap.NewNop(), t.TempDir(), []string{"127.0.0.1:0"}, 1)
	if err != nil {
		t.Fatal(err)
	}
	config, err := info.ServerConfig()
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(client, address)
		}
	}()
	return listener.Addr().String(), info.CertFile
}

func forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		io.Copy(server, client)
	}()
	io.Copy(client, server)
}
