package etcdtest_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/schedule"
)

const (
	sharedRun    = "shared" // storetest.CheckAcks checks the keys shared-0 to shared-3.
	sharedPrefix = "shared/"
	ackPrefix    = "ack "
)

// In TestNodesKilled each key has one client. Here three clients write to the same keys, each through a ferry of its
// own, and resubmit after every error. The cluster loses its leader, and then one of the clients is killed.
func TestSharedKeysOutliveTheLeaderAndAWriter(t *testing.T) {
	t.Parallel()
	cluster := start(t, etcdtest.Config{})
	connect := func() storetest.Subject { return sharedSubject(openAs(t, sharedPrefix, cluster.Endpoints()...)) }

	ctx, stop := context.WithCancel(t.Context())
	survivors := &load{subject: connect(), name: sharedRun, stop: stop}
	defer survivors.writing.Wait()
	defer stop()
	for _, name := range []string{"first", "second"} {
		subject := connect()
		survivors.writing.Go(func() { submitToSharedKeys(ctx, subject, name, "", survivors) })
	}

	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), sharerProcess+"="+strings.Join(cluster.Endpoints(), ","))
	victim := assert.Value(mishap.Start(cmd, ackPrefix))
	defer victim.Kill()

	allGoOn := func() {
		assert.Must(t, victim.Await(30, storetest.Patience))
		survivors.more(t, 60)
	}
	allGoOn()

	leader := leaderOf(t, cluster)
	cluster.Kill(leader)
	allGoOn()

	victimsAcks := victim.Kill()
	survivors.more(t, 60)

	assert.Must(t, cluster.Restart(leader))
	survivors.more(t, 60)

	for _, line := range victimsAcks {
		assert.Must(t, assert.Err(survivors.Write([]byte(line))))
	}
	survivors.check(t)
}

// beSharer writes to the shared keys until it is killed.
func beSharer(endpoints string) error {
	client := clientv3.Config{Endpoints: strings.Split(endpoints, ",")}

	// Open writes to the cluster, which can time out on a busy machine.
	db, err := schedule.Retry(context.Background(), schedule.Recurs(5), func(ctx context.Context) (*etcd.DB, error) {
		return etcd.Open(ctx, client, etcd.Config{Prefix: sharedPrefix})
	})
	if err != nil {
		return err
	}

	submitToSharedKeys(context.Background(), sharedSubject(db), "victim", ackPrefix, os.Stdout)
	return nil
}

// sharedSubject returns a store with a row for each entry.
func sharedSubject(db *etcd.DB) storetest.Subject { return kinds[len(kinds)-1].Of(db) }

// submitToSharedKeys runs eight callers until ctx ends, and writes a line to acks for each acknowledged entry. A caller
// finishes its last entry, so that no request is under way when the store is checked.
func submitToSharedKeys(ctx context.Context, s storetest.Subject, name, prefix string, acks io.Writer) {
	retry := schedule.Exponential(10 * time.Millisecond).Capped(500 * time.Millisecond).Jittered().And(schedule.Recurs(20))
	keyOf := func(e storetest.Entry) string { return fmt.Sprint(sharedRun, "-", e.N%4) }
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOf, storetest.Pipeline(s, retry).Call)

	finishing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*storetest.Patience)
	defer cancel()
	defer lanes.Close(finishing)

	var callers sync.WaitGroup
	for caller := range 8 {
		callers.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				entry := storetest.Entry{ID: fmt.Sprintf("%s-%d-%d", name, caller, n), N: caller + n}

				for finishing.Err() == nil {
					outcome, err := lanes.Submit(finishing, entry)
					if err == nil {
						fmt.Fprintf(acks, "%s%s %s %s\n", prefix, keyOf(entry), entry.ID, outcome.Status)
						break
					}
				}
			}
		})
	}
	callers.Wait()
}
