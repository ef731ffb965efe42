package etcdtest_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

// Names of environment variables. If one is set, the test binary does not run tests, but the
// function in parts.
const (
	nodeProcess   = "GOFERRY_ETCD_NODE"
	writerProcess = "GOFERRY_ETCD_WRITER"
	sharerProcess = "GOFERRY_ETCD_SHARER"
)

var parts = map[string]func(string) error{nodeProcess: beNode, writerProcess: beWriter, sharerProcess: beSharer}

// beNode runs a node. It prints a line when the node has joined the others, and returns at the end
// of its standard input.
func beNode(node string) error {
	if err := etcdtest.RunNode(node); err != nil {
		return err
	}
	fmt.Println("ready")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

// alone is a cluster of one node.
var alone = etcdtest.Config{Nodes: 1}

// beWriter writes to a node in the same process, so that both are killed at once.
func beWriter(dir string) error {
	cluster, err := etcdtest.Start(dir, alone)
	if err != nil {
		return err
	}
	db, err := etcd.Open(context.Background(), clientv3.Config{Endpoints: cluster.Endpoints()}, etcd.Config{})
	if err != nil {
		return err
	}
	kit := sim.ForRowStore(nil, (*rows).Rows)
	kit.Input = anyBytes
	return kit.WriteForever(newNameRows(db))
}

// processes is a cluster whose nodes run in a process each, so that SIGKILL can kill them.
type processes struct {
	*etcdtest.Cluster
	nodes []*exec.Cmd
}

func startProcesses(t *testing.T) *processes {
	t.Helper()
	cluster, err := etcdtest.Reserve(t.TempDir(), etcdtest.Config{})
	assert.Must(t, err)
	p := &processes{cluster, make([]*exec.Cmd, len(cluster.Endpoints()))}
	t.Cleanup(func() {
		p.kill(0, 1, 2)
		cluster.Close()
	})
	p.start(t, 0, 1, 2)
	return p
}

// start starts nodes that are not running, and returns when they have joined the others.
func (p *processes) start(t *testing.T, nodes ...int) {
	t.Helper()
	errs := make([]error, len(p.nodes))
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() { errs[n] = p.run(n) })
	}
	all.Wait()
	assert.Must(t, errors.Join(errs...))
}

func (p *processes) run(n int) error {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), nodeProcess+"="+p.Node(n))
	cmd.Stderr = os.Stderr
	_, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return err
	}
	p.nodes[n] = cmd
	_, err := bufio.NewReader(out).ReadString('\n')
	return err
}

// kill kills the processes of nodes, all at once.
func (p *processes) kill(nodes ...int) {
	for _, n := range nodes {
		if p.nodes[n] != nil {
			p.nodes[n].Process.Kill()
		}
	}
	for _, n := range nodes {
		if p.nodes[n] != nil {
			p.nodes[n].Wait()
		}
		p.nodes[n] = nil
	}
}
