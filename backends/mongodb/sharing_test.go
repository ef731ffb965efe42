package mongodb_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// The tests that count requests are not parallel: a starved server makes shared calls time out.

const callers = 256

// cost is per entry. spanning counts the transactions that involve several shards, reads included.
type cost struct{ requests, twoPhase, spanning float64 }

// measure lets every caller submit payments to a key of its own. With transfers, each adds an entry to
// the next key as well.
func (h *handle) measure(t *testing.T, s *bankService, payments int, transfers bool) cost {
	t.Helper()
	before, run, entries := h.spent(t), newName(), float64(callers*payments)
	var all errgroup.Group
	for k := range callers {
		all.Go(func() error {
			for n := range payments {
				p := payment{Cents: 10}
				if transfers {
					p = payment{-1, fmt.Sprint((k + 1) % callers)}
				}
				_, err := s.Submit(t.Context(), fmt.Sprint(k), fmt.Sprint(run, "-", n), p)
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	assert.Must(t, all.Wait())
	assert.Must(t, s.WaitIdle(within(t, patience)))
	if transfers {
		entries *= 2
	}
	after := h.spent(t)
	c := cost{(after.requests - before.requests) / entries, (after.twoPhase - before.twoPhase) / entries, (after.spanning - before.spanning) / entries}
	t.Logf("per entry: %+.3v", c)
	return c
}

// wantCost allows three rounds, because keys run alone after a call that was slow by chance.
func (h *handle) wantCost(t *testing.T, s *bankService, payments int, transfers bool, want cost) (rounds int) {
	t.Helper()
	for rounds = 1; rounds <= 3; rounds++ {
		if got := h.measure(t, s, payments, transfers); got.requests <= want.requests && got.twoPhase <= want.twoPhase {
			return rounds
		}
	}
	t.Fatalf("every round cost more than %+v", want)
	return 0
}

// spent returns the requests of h, and the transactions of its router.
func (h *handle) spent(t *testing.T) (c cost) {
	status := command(t, cmp.Or(h.status, h.admin()), `{"serverStatus": 1}`)
	commits := func(kind string) float64 {
		n, _ := status.Lookup("transactions", "commitTypes", kind, "initiated").AsInt64OK()
		return float64(n)
	}
	c.twoPhase = commits("twoPhaseCommit")
	c.spanning = c.twoPhase + commits("readOnly") + commits("singleWriteShard")
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, n := range h.counts {
		c.requests += float64(n)
	}
	return c
}

// withBatchView serves a bank without messages, whose view makes one write for each commit.
func (h *handle) withBatchView(t *testing.T, write func() mongo.WriteModel) *bankService {
	assert.Must(t, h.database.CreateCollection(t.Context(), "rows"))
	d := bank(goferry.TxView("rows", func(ctx context.Context, b *mongodb.Batch, _ []goferry.Entry[payment]) error {
		return queue(ctx, b, write())
	}))
	d.Messages = nil
	return h.serve(t, d)
}

func insertRow() mongo.WriteModel { return mongo.NewInsertOneModel().SetDocument(bson.M{}) }

func TestConflictsKeepSharing(t *testing.T) { conflictsKeepSharing(t, replicaSet) }

// Every commit writes one document of a view, and every entry moves three checkpoints of its key.
func conflictsKeepSharing(t *testing.T, c *mongotest.Cluster) {
	h := newDB(t, c)
	s := h.withBatchView(t, func() mongo.WriteModel {
		return mongo.NewUpdateOneModel().SetFilter(bson.M{"_id": "total"}).SetUpdate(bson.M{"$inc": bson.M{"n": 1}}).SetUpsert(true)
	})
	rounds := h.wantCost(t, s, 4, false, cost{requests: 3, twoPhase: 1})
	assert.Must(t, h.database.Collection("rows", options.Collection().SetReadConcern(readconcern.Linearizable())).FindOne(t.Context(), bson.M{"n": rounds * 4 * callers}).Err())
	assert.Must(t, s.Close(t.Context()))

	h, ignore := newDB(t, c), func(context.Context, goferry.Entry[payment]) error { return nil }
	s = h.serve(t, bank(goferry.Subscription("a", ignore), goferry.Subscription("b", ignore)))
	h.measure(t, s, 1, false)
	h.wantCost(t, s, 2, true, cost{requests: 3, twoPhase: 0.05})
	assert.Must(t, s.Close(t.Context()))
}

func TestShardedSharing(t *testing.T) {
	c := startCluster(t, mongotest.Config{Shards: 2})
	h := newDB(t, c)
	command(t, h.admin(), `{"balancerStop": 1}`)
	t.Run("two shards", func(t *testing.T) {
		s := h.withBatchView(t, insertRow)
		if got := h.measure(t, s, 1, false); got.requests > 3 {
			t.Errorf("new keys: got %+v, want at most 3 requests", got)
		}
		h.wantCost(t, s, 4, false, cost{requests: 0.6, twoPhase: 0.05})
	})
	t.Run("conflicts", func(t *testing.T) { conflictsKeepSharing(t, c) })
	t.Run("cleanups", func(t *testing.T) { concurrentCleanups(t, newDB(t, c)) })
	t.Run("uneven", func(t *testing.T) {
		assert.Must(t, c.AddShard(t.Context()))
		h.moveRange(t, -3e18, -1e18, "shard2")
		h.moveRange(t, 2e18, 3e18, "shard0")
		h.moveRange(t, 7e18, math.MaxInt64, "shard2")
		eventually(t, func() error { return h.staysOnOneShard(t) })
	})
	t.Run("outage", func(t *testing.T) { shardOutage(t, c) })
}

func (h *handle) moveRange(t *testing.T, from, to int64, shard string) {
	t.Helper()
	eventually(t, func() error {
		return h.admin().RunCommand(t.Context(), bson.D{
			{Key: "moveRange", Value: h.database.Name() + ".goferry"}, {Key: "toShard", Value: shard},
			{Key: "min", Value: bson.M{"k": from}}, {Key: "max", Value: bson.M{"k": to}},
		}).Err()
	})
}

// staysOnOneShard fails unless concurrent keys share transactions, none of which spans shards.
func (h *handle) staysOnOneShard(t *testing.T) error {
	before, commits := h.spent(t), h.count("commitTransaction")
	var all errgroup.Group
	for k := range callers {
		all.Go(func() error {
			log, err := h.logs.ReadLog(t.Context(), fmt.Sprint(k), nil)
			if err == nil {
				_, err = h.extend(t.Context(), fmt.Sprint(k), log, 1)
			}
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	if spanning, n := h.spent(t).spanning-before.spanning, h.count("commitTransaction")-commits; spanning > 0 || n > callers/4 {
		return fmt.Errorf("%d keys took %d commits, and %v transactions spanned shards", callers, n, spanning)
	}
	return nil
}

// shardOutage kills the shard that has the view's collection, and calls more of its keys than the client
// has connections. A key on another shard must stay writable while they wait (law StuckKeys).
func shardOutage(t *testing.T, c *mongotest.Cluster) {
	h := connect(t, c.URI(""), newName())
	command(t, h.admin(), `{"enableSharding": %q, "primaryShard": "shard1"}`, h.database.Name())
	assert.Must(t, errors.Join(mongodb.Migrate(t.Context(), h.database, mongodb.Config{}), h.database.CreateCollection(t.Context(), "counts")))
	store := newCounter(h.open(t).DB)
	withView, created := newWrite(store, true), 0
	keyOn := func(shard int) (key string) {
		docs := c.Members(shard)[0].Client().Database(h.database.Name()).Collection("goferry")
		for ; docs.FindOne(t.Context(), bson.M{"k": "load/" + key}).Err() != nil; created++ {
			key = fmt.Sprint(created)
			_, err := withView.Call(t.Context(), key, []string{"before"})
			assert.Must(t, err)
		}
		return key
	}
	healthy, viewless, lost := keyOn(0), keyOn(0), keyOn(1)

	c.Members(1)[0].Kill()
	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	var returned atomic.Int64
	for range callers {
		waiting.Go(func() {
			store.Read(ctx, lost)
			returned.Add(1)
		})
	}
	// They first wait in shared reads, and later alone.
	for n, end := 0, time.Now().Add(12*time.Second); time.Now().Before(end); n++ {
		log, err := store.Read(t.Context(), healthy)
		assert.Must(t, err)
		_, err = store.Commit(t.Context(), healthy, log, log.Append(fmt.Sprint(n), "", 0))
		assert.Must(t, err)
	}
	if n := returned.Load(); n > 0 {
		t.Errorf("the healthy key waited until %d calls to the dead shard had failed", n)
	}
	if outcomes, err := withView.Call(within(t, patience), viewless, []string{"during"}); err != nil || outcomes[0].Status != projected.Committed {
		t.Errorf("got %+v, %v, want it committed without the view", outcomes, err)
	}
	cancel()
	waiting.Wait()
}

func TestPollsCommitNothing(t *testing.T) {
	t.Parallel()
	h := newDB(t, replicaSet)
	assert.Must(t, h.logs.Register(t.Context(), "v"))
	before := h.spent(t).requests
	for _, err := range durable.NewLog[string, int, string, int](h.Kind("test")).Behind(t.Context(), "v") {
		assert.Must(t, err)
	}
	if n := h.spent(t).requests - before - 1; n != 3 { // spent makes one itself.
		t.Errorf("got %v requests, want two reads of the registry and a listing", n)
	}
}

// Law StoredLag: monitoring agrees with the confirmed lag and commits nothing, whereas WaitIdle
// rules out a deposed primary.
func TestHealthCommitsNothing(t *testing.T) {
	t.Parallel()
	h, ctx := newDB(t, replicaSet), t.Context()
	ignore := func(context.Context, goferry.Entry[payment]) error { return nil }
	s := h.serve(t, bank(goferry.Subscription("a", ignore), goferry.Subscription("b", ignore)))
	assert.Must(t, s.WaitIdle(ctx))
	confirmed := h.count("confirm")
	if assert.Must(t, s.WaitIdle(ctx)); h.count("confirm") < confirmed+3 {
		t.Error("WaitIdle did not confirm a snapshot for each view")
	}
	assert.Must(t, s.Close(ctx)) // Its sweepers would be counted.
	before := h.spent(t).requests
	_, err := s.Lag(ctx)
	assert.Must(t, errors.Join(err, s.Health(ctx, 0)))
	if n := h.spent(t).requests - before - 1; n != 4 {
		t.Errorf("got %v requests, want a read of the registry and a count for each of Lag and Health", n)
	}

	h.logs = h.Kind("bank").(durable.TxEngine)
	h.add(t, "k", 3)
	assert.Must(t, h.logs.(durable.KeyRegistrar).RegisterKey(ctx, "other", "registering"))
	lags, err := h.logs.(durable.LagPoller).PollLags(ctx, []string{"a", "unknown", "registering", "b"})
	assert.Must(t, err)
	for i, n := range []int64{1, 0, 1, 1} {
		if lags[i].Pending != n || lags[i].Entries != 3*n {
			t.Errorf("view %d: got %+v, want %d keys with 3 entries", i, lags[i], n)
		}
	}
	assert.ErrorIs(t, s.Health(ctx, 0), projected.ErrLate)
}

// Three processes write one key without a pause.
func TestHotKeyIsFair(t *testing.T) {
	const calls = 60
	first := newDB(t, replicaSet)
	var all sync.WaitGroup
	var done atomic.Int64
	assert.Must(t, errors.Join(countView.Register(newCounter(first.DB), t.Context()), first.database.CreateCollection(t.Context(), "counts")))
	for p := range 3 {
		write := newWrite(newCounter(first.another(t, replicaSet).DB), true)
		all.Go(func() {
			for n := range calls {
				before := done.Load()
				_, err := write.Call(t.Context(), "hot", []string{fmt.Sprint(p, "-", n)})
				if overtaken := done.Add(1) - 1 - before; err != nil || overtaken > calls/2 {
					t.Errorf("got %v after %d other calls, want at most %d", err, overtaken, calls/2)
				}
			}
		})
	}
	all.Wait()
}

// Law RecoveryOfStores: a view catches up in shared transactions, and only the key whose write is
// invalid is set apart.
func TestCatchUpsShare(t *testing.T) {
	h, ctx := newDB(t, replicaSet), t.Context()
	assert.Must(t, errors.Join(h.logs.Register(ctx, "v"), h.database.CreateCollection(ctx, "rows")))
	logs, errs := make([]durable.StoredLog, callers), make([]error, callers)
	each := func(f func(k int) error) {
		var all sync.WaitGroup
		for k := range callers {
			all.Go(func() { errs[k] = f(k) })
		}
		all.Wait()
	}
	each(func(k int) (err error) { logs[k], err = h.extend(ctx, fmt.Sprint(k), logs[k], 1); return err })
	assert.Must(t, errors.Join(errs...))
	e, reporter := h.logs, h.logs.(durable.SharingReporter)
	before := reporter.Sharing()
	each(func(k int) error {
		view := storetest.TxView("v", func(ctx context.Context, b any) error {
			if k == 7 {
				return queue(ctx, b.(*mongodb.Batch), mongo.NewInsertOneModel().SetDocument(bson.M{"_id": bson.A{}}))
			}
			return queue(ctx, b.(*mongodb.Batch), insertRow())
		})
		view.TxType = reflect.TypeFor[*mongodb.Batch]()
		_, err := e.MoveMarkWith(ctx, fmt.Sprint(k), logs[k].Marks[0], backends.Move{Shown: 1}, view)
		return err
	})
	assert.ErrorIs(t, errs[7], backends.ErrInvalid)
	assert.Must(t, errors.Join(slices.Delete(errs, 7, 8)...))
	if after := reporter.Sharing(); after.Transactions-before.Transactions > callers/4 || after.KeysApart != 1 {
		t.Errorf("got %+v after %+v, want at most %d more transactions and one key apart", after, before, callers/4)
	}
	h.wantLag(t, "v", 1, 1)
}
