// Package etcdtest runs an etcd cluster in the calling process, for tests and demonstrations.
//
//	cluster, err := etcdtest.Start(dir, etcdtest.Config{})
//	if err != nil {
//		return err
//	}
//	defer cluster.Close()
//	db, err := etcd.Open(ctx, clientv3.Config{Endpoints: cluster.Endpoints()}, etcd.Config{})
//
// The nodes are real ones: each writes a log and syncs it, and they elect a leader. [Cluster.Kill]
// stops a node without an orderly shutdown. But because the process goes on, the node loses nothing
// that it has written to its files, even if it was not synced.
//
// This is a separate module, so that programs which use the store do not depend on etcd's server.
// For the same reason, the tests of the store that need a cluster are here.
package etcdtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// Config describes a cluster. In every field, the zero value stands for the default.
type Config struct {
	// Nodes is the number of nodes. Default 3.
	Nodes int
	// QuotaBytes bounds the data of each node. Default 2 GiB, which is etcd's.
	QuotaBytes int64
	// ElectionTimeout is how long the nodes wait for a silent leader before they elect a new one.
	// It is rounded down to milliseconds. Default 1 s, which is etcd's. On a busy machine that may
	// be too short.
	ElectionTimeout time.Duration
	// TokenTTL is how long the token of a user is valid after its last use. It is rounded down to
	// seconds. Default 5 minutes, which is etcd's.
	TokenTTL time.Duration

	_ struct{}
}

// Cluster is a running cluster. The zero value is not usable: make one with [Start]. Its methods
// may be called by any number of goroutines at once.
type Cluster struct {
	config Config
	dir    string
	peers  []url.URL
	client []url.URL
	writes atomic.Int64

	mu       sync.Mutex
	nodes    []*embed.Etcd  // guarded by mu; nil for a node that is not running
	reserved []func() error // guarded by mu; release the ports
}

// patience is how long a node may take to start.
const patience = time.Minute

// Start starts a cluster that keeps its data in dir, and blocks until it has a leader. It fails if
// that takes longer than a minute. Call [Cluster.Close] in the end.
func Start(dir string, config Config) (*Cluster, error) {
	c, err := newCluster(dir, config)
	if err != nil {
		return nil, err
	}
	// Restart returns only when the node has joined a majority, so they have to start at once.
	errs := make([]error, len(c.nodes))
	var all sync.WaitGroup
	for n := range c.nodes {
		all.Go(func() { errs[n] = c.Restart(n) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// newCluster returns a cluster whose nodes are not running.
func newCluster(dir string, config Config) (*Cluster, error) {
	config.Nodes = cmp.Or(config.Nodes, 3)
	c := &Cluster{config: config, dir: dir, nodes: make([]*embed.Etcd, config.Nodes)}
	for range config.Nodes {
		peer, peerErr := c.reserve()
		client, clientErr := c.reserve()
		if err := errors.Join(peerErr, clientErr); err != nil {
			c.Close()
			return nil, fmt.Errorf("etcdtest: start: %w", err)
		}
		c.peers, c.client = append(c.peers, peer), append(c.client, client)
	}
	return c, nil
}

// reserve returns an address that nobody else gets until the cluster is closed.
func (c *Cluster) reserve() (url.URL, error) {
	address, release, err := reserve()
	if err == nil {
		c.reserved = append(c.reserved, release)
	}
	return address, err
}

// Endpoints returns the addresses of all nodes for clients.
func (c *Cluster) Endpoints() []string {
	endpoints := make([]string, len(c.client))
	for n, u := range c.client {
		endpoints[n] = u.Host
	}
	return endpoints
}

// Restart starts a node that is not running, with the data that it had, and blocks until it has
// joined the others. It fails if that takes longer than a minute. Nodes are numbered from 0.
func (c *Cluster) Restart(node int) error {
	if err := c.restart(node); err != nil {
		return fmt.Errorf("etcdtest: start node %d: %w", node, err)
	}
	return nil
}

func (c *Cluster) restart(node int) error {
	etcd, err := embed.StartEtcd(c.nodeConfig(node))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	select {
	case <-etcd.Server.ReadyNotify():
	case err = <-etcd.Err():
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		etcd.Close()
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[node] = etcd
	return nil
}

func (c *Cluster) nodeConfig(node int) *embed.Config {
	config := embed.NewConfig()
	config.Name = nodeName(node)
	config.Dir = filepath.Join(c.dir, config.Name)
	config.ListenPeerUrls, config.AdvertisePeerUrls = c.peers[node:node+1], c.peers[node:node+1]
	config.ListenClientUrls, config.AdvertiseClientUrls = c.client[node:node+1], c.client[node:node+1]
	var members []string
	for n, peer := range c.peers {
		members = append(members, nodeName(n)+"="+peer.String())
	}
	config.InitialCluster = strings.Join(members, ",")
	config.SocketOpts.ReusePort = shared
	config.QuotaBackendBytes = c.config.QuotaBytes
	if c.config.ElectionTimeout > 0 {
		config.ElectionMs = uint(c.config.ElectionTimeout.Milliseconds())
	}
	if c.config.TokenTTL > 0 {
		config.AuthTokenTTL = uint(c.config.TokenTTL.Seconds())
	}
	config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	config.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.ChainUnaryInterceptor(c.count)}
	return config
}

func nodeName(node int) string { return fmt.Sprint("node", node) }

func (c *Cluster) count(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if txn, ok := request.(*pb.TxnRequest); ok && writes(txn) {
		c.writes.Add(1)
	}
	return handle(ctx, request)
}

func writes(txn *pb.TxnRequest) bool {
	for _, op := range txn.Success {
		if op.GetRequestRange() == nil {
			return true
		}
	}
	return false
}

// Writes returns the number of transactions with writes that have reached a node, whether they
// succeeded or not.
func (c *Cluster) Writes() int64 { return c.writes.Load() }

// Leader returns the number of the node that is the leader, or -1 if there is none at the moment.
func (c *Cluster) Leader() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n, etcd := range c.nodes {
		if etcd != nil && etcd.Server.Leader() == etcd.Server.MemberID() {
			return n
		}
	}
	return -1
}

// Kill stops a node at once, without an orderly shutdown. It does nothing if the node is not
// running.
func (c *Cluster) Kill(node int) {
	c.mu.Lock()
	etcd := c.nodes[node]
	c.nodes[node] = nil
	c.mu.Unlock()
	if etcd != nil {
		etcd.Server.HardStop()
		etcd.Close()
	}
}

// Close stops all nodes and releases their ports, so they cannot be started again. Close may be
// called more than once.
func (c *Cluster) Close() {
	var all sync.WaitGroup
	for n := range c.nodes {
		all.Go(func() { c.Kill(n) })
	}
	all.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, release := range c.reserved {
		release()
	}
	c.reserved = nil
}
