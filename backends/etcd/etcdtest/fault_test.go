package etcdtest_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// load has writers that write until they are stopped, and the entries that were acknowledged.
type load struct {
	subject storetest.Subject
	name    string
	stop    context.CancelFunc
	writing sync.WaitGroup

	mu   sync.Mutex
	acks []storetest.Ack // guarded by mu
}

var _ io.Writer = (*load)(nil)

func newLoad(t *testing.T, s storetest.Subject, name string) *load {
	ctx, stop := context.WithCancel(t.Context())
	l := &load{subject: s, name: name, stop: stop}
	l.writing.Go(func() { storetest.WriteForever(ctx, s, name, l) })
	t.Cleanup(func() {
		stop()
		l.writing.Wait()
	})
	return l
}

// Write takes a line with one acknowledgement.
func (l *load) Write(line []byte) (int, error) {
	var a storetest.Ack
	if _, err := fmt.Sscan(string(line), &a.Key, &a.ID, &a.Status); err != nil {
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks = append(l.acks, a)
	return len(line), nil
}

func (l *load) acknowledged() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acks)
}

// more waits until n more entries were acknowledged.
func (l *load) more(t *testing.T, n int) {
	t.Helper()
	want := l.acknowledged() + n
	storetest.Until(t, "acknowledgements", func() bool { return l.acknowledged() >= want })
}

// check stops the writers. Then every acknowledged entry must be in the log and in the view once.
func (l *load) check(t *testing.T) {
	t.Helper()
	l.stop()
	l.writing.Wait()
	committed := 0
	for _, a := range l.acks {
		if strings.HasPrefix(a.Status, "committed") {
			committed++
		}
	}
	storetest.CheckAcks(t, l.subject, l.name, l.acks)
	t.Logf("%d acknowledged, of which %d committed and not projected", len(l.acks), committed)
}

// Under load, the nodes of a cluster are killed one after the other, the leader included, and then
// all at once.
func TestNodesKilled(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	var loads []*load
	for _, kind := range kinds {
		loads = append(loads, newLoad(t, kind.Of(open(t, p.Endpoints()...)), kind.Name[:4]))
	}
	everybody := func() {
		for _, l := range loads {
			l.more(t, 40)
		}
	}
	for n := range p.nodes {
		everybody()
		p.kill(n)
		everybody() // Two nodes of three are enough.
		p.start(t, n)
	}
	everybody()
	p.kill(0, 1, 2)
	p.start(t, 0, 1, 2)
	everybody()
	for _, l := range loads {
		l.check(t)
	}
}

// The connections of writers are cut again and again, in the middle of any request or reply. No
// entry is lost or applied twice.
func TestCuts(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	for i, kind := range kinds {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			proxies, addresses := through(t, common.Endpoints())
			l := newLoad(t, kind.Of(open(t, addresses...)), "cuts")
			l.more(t, 10)
			var cuts atomic.Int64
			for n, p := range proxies {
				p.Judge(proxy.Cutter(rand.New(rand.NewPCG(seed, uint64(10*i+n))), 100, &cuts))
			}
			storetest.Until(t, "cuts", func() bool { return cuts.Load() >= 60 })
			for _, p := range proxies {
				p.Judge(nil)
			}
			l.more(t, 20)
			l.check(t)
			t.Logf("%d cuts", cuts.Load())
		})
	}
}
