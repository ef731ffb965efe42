package mongodb_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// balancer begins each connection as a load balancer does.
type balancer struct{}

func (balancer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		_, err = io.WriteString(conn, "PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\n")
	}
	return conn, err
}

// The cluster has authentication and two routers, and the application has only the readWrite role.
func TestShardedOrdinaryUser(t *testing.T) {
	keyFile := t.TempDir() + "/key"
	assert.Must(t, os.WriteFile(keyFile, []byte("mongotest"), 0o600))
	runWith(t, `"$@" --keyFile=`+keyFile, "mongod", "mongos")
	c, name := startCluster(t, mongotest.Config{Shards: 2, Routers: 2}), newName()
	first, _, _ := strings.Cut(c.URI(""), ",")
	as := func(user, uri string, opts ...*options.ClientOptions) *handle {
		return connect(t, uri, name, append(opts, options.Client().SetAuth(options.Credential{Username: user, Password: "test"}))...)
	}
	command(t, connect(t, first, name).admin(), `{"createUser": "root", "pwd": "test", "roles": ["root"]}`)
	root := as("root", first)
	command(t, root.admin(), `{"createUser": "app", "pwd": "test", "roles": [{"role": "readWrite", "db": %q}]}`, name)

	app := as("app", c.URI(""))
	strict := as("app", c.URI(""), strictClient())
	for _, h := range []*handle{app, strict} {
		if err := mongodb.Migrate(t.Context(), h.database, mongodb.Config{}); err == nil || !strings.Contains(err.Error(), "sh.shardCollection") {
			t.Errorf("got %v, want the remedy for an unsharded collection", err)
		}
	}
	for _, h := range []*handle{root, app, strict} {
		assert.Must(t, mongodb.Migrate(t.Context(), h.database, mongodb.Config{}))
	}
	for _, h := range []*handle{app, strict} {
		s := h.open(t).serve(t, bank())
		pay(t, s, "alice", newName(), payment{Cents: 5}, nil)
		pay(t, s, "alice", newName(), payment{-5, "bob"}, nil)
		assert.Must(t, errors.Join(s.WaitIdle(within(t, patience)), s.Health(t.Context(), patience), s.Close(t.Context())))
	}
	t.Run("retention", func(t *testing.T) { servicetest.RetentionRemoves(t, app, "ordinary") })
	t.Run("strict retention", func(t *testing.T) { servicetest.RetentionRemoves(t, strict, "strict") })
	t.Run("rows", func(t *testing.T) { useRows(t, app) })
	t.Run("strict rows", func(t *testing.T) { useRows(t, strict) })
	t.Run("placement", func(t *testing.T) { // It cannot read the ranges, and guesses them.
		h := as("app", first).open(t)
		h.status = root.admin()
		eventually(t, func() error { return h.staysOnOneShard(t) })
	})
	t.Run("frozen", func(t *testing.T) { frozenProcess(t, as("app", first).open(t), app) })

	// Behind a load balancer a transaction keeps its connection, so it must not wait for another.
	t.Run("load balancer", func(t *testing.T) {
		command(t, root.admin(), `{"configureFailPoint": "clientIsConnectedToLoadBalancerPort", "mode": "alwaysOn"}`)
		h := as("app", first, options.Client().SetLoadBalanced(true).SetMaxPoolSize(1).SetDialer(balancer{})).open(t)
		assert.Must(t, h.logs.Register(t.Context(), "v"))
		h.add(t, "new", 3)
		assert.Must(t, h.logs.Drop(t.Context(), "v"))
		_, _, err := h.logs.TrimLog(t.Context(), "new", 1)
		assert.Must(t, err)
		servicetest.RetentionRemoves(t, h, "balanced")
		useRows(t, h)
	})
}
