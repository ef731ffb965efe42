//go:build unix

package mongodb_test

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

// The tests with their own cluster are not parallel: starved servers hold unplanned elections.

// loseTail stops replication, runs isolated, and kills the primary, which loses what only it has.
// It returns the dead server once another is primary.
func loseTail(t *testing.T, c *mongotest.Cluster, isolated func()) *mongotest.Server {
	t.Helper()
	primary, err := c.Primary(t.Context(), 0)
	assert.Must(t, err)
	stopReplication := func(mode string) {
		failpoint := bson.D{{Key: "configureFailPoint", Value: "stopReplProducer"}, {Key: "mode", Value: mode}}
		for _, s := range c.Members(0) {
			if s != primary { // A former primary drops its connections when it rolls back.
				eventually(t, func() error { return adminOf(s).RunCommand(t.Context(), failpoint).Err() })
			}
		}
	}
	stopReplication("alwaysOn")
	isolated()
	primary.Kill()
	stopReplication("off")
	_, err = c.Primary(t.Context(), 0)
	assert.Must(t, err)
	return primary
}

// probe makes one commit to a primary that is about to lose it.
type probe struct {
	*handle
	log durable.StoredLog
	err error
}

func newProbe(t *testing.T, c *mongotest.Cluster) *probe {
	h := newDB(t, c, unsafeClient())
	return &probe{handle: h, log: h.add(t, "k", 1)}
}

func (p *probe) commit(ctx context.Context) { p.log, p.err = p.extend(ctx, "k", p.log, 1) }

func (p *probe) lostAcknowledged(t *testing.T) bool {
	return p.err == nil && p.read(t, "k").Len < p.log.Len
}

func TestFailover(t *testing.T) {
	c := startCluster(t, mongotest.Config{Members: 3})
	safe, control := newProbe(t, c), newProbe(t, c)
	control.UseW1()
	l := startLoad(t, c)

	killed := loseTail(t, c, func() {
		safe.commit(within(t, time.Second))
		control.commit(t.Context())
		// This primary cannot prove that it still is one, so it must serve no read or scan.
		_, err := safe.logs.ReadLog(within(t, 300*time.Millisecond), "k", nil)
		_, _, scanErr := safe.logs.ListLogs(within(t, 300*time.Millisecond), "")
		if err == nil || scanErr == nil {
			t.Errorf("an isolated primary answered: read %v, scan %v", err, scanErr)
		}
	})
	l.awaitProgress(t)
	if safe.lostAcknowledged(t) || safe.err == nil || errors.Is(safe.err, backends.ErrConflict) {
		t.Errorf("a commit that was not replicated: got %v, want a timeout", safe.err)
	}
	if !control.lostAcknowledged(t) {
		t.Errorf("the w:1 control lost nothing (%v), so this test cannot detect a loss", control.err)
	}
	assert.Must(t, killed.Restart(t.Context()))
	l.awaitProgress(t)

	frozen, err := c.Primary(t.Context(), 0)
	assert.Must(t, err)
	assert.Must(t, frozen.Signal(syscall.SIGSTOP))
	l.awaitProgress(t)
	assert.Must(t, frozen.Signal(syscall.SIGCONT))
	l.awaitProgress(t)

	loseTail(t, c, func() { time.Sleep(time.Second) })
	l.awaitProgress(t)
	l.verify(t)
}

func TestShardFailover(t *testing.T) {
	c := startCluster(t, mongotest.Config{Shards: 2, Members: 3})
	t.Run("retention beside secondaries", func(t *testing.T) { retentionWithAnyClient(t, c) })

	l := startLoad(t, c)
	loseTail(t, c, func() { time.Sleep(time.Second) })
	l.awaitProgress(t)
	l.verify(t)
}
