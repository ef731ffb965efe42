package etcdtest

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
)

// Reserve returns a cluster whose nodes are to run in other processes. These call RunNode with the
// text that Node returns.
var Reserve = newCluster

type node struct {
	Node          int
	Dir           string
	Peers, Client []url.URL
}

// Node returns the text with which RunNode runs a node.
func (c *Cluster) Node(n int) string {
	text, err := json.Marshal(node{n, c.dir, c.peers, c.client})
	if err != nil {
		panic(err)
	}
	return string(text)
}

// AddLearner starts a member that does not vote, and returns its endpoint. admin is a client of c.
func (c *Cluster) AddLearner(ctx context.Context, admin *clientv3.Client) (endpoint string, err error) {
	peer, peerErr := c.reserve()
	client, clientErr := c.reserve()
	if err := errors.Join(peerErr, clientErr); err != nil {
		return "", err
	}
	if _, err := admin.MemberAddAsLearner(ctx, []string{peer.String()}); err != nil {
		return "", err
	}

	c.peers, c.client = append(c.peers, peer), append(c.client, client)
	config := c.nodeConfig(len(c.nodes))
	config.ClusterState = embed.ClusterStateFlagExisting
	learner, err := embed.StartEtcd(config)
	if err != nil {
		return "", err
	}
	c.nodes = append(c.nodes, learner)

	select {
	case <-learner.Server.ReadyNotify():
		return client.Host, nil
	case <-time.After(patience):
		return "", context.DeadlineExceeded
	}
}

// Applied returns the index of the last log entry that a node has applied.
func (c *Cluster) Applied(node int) uint64 { return c.nodes[node].Server.AppliedIndex() }

// Committed returns the index of the last log entry that a node knows to be committed. Unlike Applied, it includes a
// request before the node answers that request.
func (c *Cluster) Committed(node int) uint64 { return c.nodes[node].Server.CommittedIndex() }

// Detach makes a follower miss all messages of the other nodes until attach is called. Both ends are cut, because a node
// still takes the single requests that the others send until their streams to it are open.
func (c *Cluster) Detach(node int) (attach func()) {
	server := c.nodes[node].Server
	for _, other := range c.nodes {
		server.CutPeer(other.Server.MemberID())
		other.Server.CutPeer(server.MemberID())
	}

	return func() {
		for _, other := range c.nodes {
			server.MendPeer(other.Server.MemberID())
			other.Server.MendPeer(server.MemberID())
		}
	}
}

// RunNode starts a node of a cluster in this process, and returns when it has joined the others.
func RunNode(text string) error {
	var n node
	if err := json.Unmarshal([]byte(text), &n); err != nil {
		return err
	}
	c := &Cluster{dir: n.Dir, peers: n.Peers, client: n.Client, nodes: make([]*embed.Etcd, len(n.Peers))}
	return c.Restart(n.Node)
}
