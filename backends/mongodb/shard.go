package mongodb

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
)

const (
	groupWorkers, groupSize = 2, 64
	// A call is slow after slowTime. For sharedTime, see shard.call.
	slowTime, sharedTime = 500 * time.Millisecond, 2 * time.Second
	// The number of calls that keys make alone: on a replica set, on one shard, and across all shards.
	// With the groups, a shard that is down gets 64 of the 100 connections in a default pool.
	replicaSetSlots, shardSlots, allShardsSlots = 64, 32, 8
)

// shard is what the keys of one shard or replica set share. Keys of different shards share nothing,
// so their commits have one phase and an outage stalls only the keys that it affects.
type shard struct {
	reads       *share.Group[*read]
	updates     *share.Group[*logUpdate]
	viewUpdates *share.Group[*logUpdate] // Separate, so that a slow view delays no other write.
	alone       *share.Gate
	conflicts   *arbiter
	slowest     atomic.Int64 // The duration of the slowest recent shared call.
}

func (d *DB) newShard(slots int) *shard {
	s := &shard{alone: share.NewGate(slots, slowTime), conflicts: newArbiter()}
	s.reads = share.New(share.Config[*read]{
		Workers: groupWorkers, Max: groupSize, Timeout: d.timeout, Slow: slowTime, Gate: s.alone, Key: (*read).key,
		Run: func(ctx context.Context, batch []*read) []error { return d.readTogether(ctx, s, batch) },
	})
	updates := share.Config[*logUpdate]{
		Workers: groupWorkers, Max: groupSize, Slow: slowTime, Gate: s.alone, Key: (*logUpdate).key,
		Run: func(ctx context.Context, batch []*logUpdate) []error { return d.updateTogether(ctx, s, batch) },
	}
	// Without Blame: a view that is too slow splits its call anyway, and on a busy cluster the duration of
	// two-phase commits varies so much that many keys would run alone.
	s.updates, s.viewUpdates = share.New(updates), share.New(updates)
	return s
}

// call runs a shared call, and bounds it up to its commit. Splitting a call adds load, so the bound
// grows with the time of recent calls, and a call that times out gets one longer try.
func (s *shard) call(ctx context.Context, run func(work context.Context) error) (err error) {
	limit := max(sharedTime, 4*time.Duration(s.slowest.Load()))
	for _, limit := range []time.Duration{limit, 4 * limit} {
		began := time.Now()
		work, cancel := context.WithTimeout(ctx, limit)
		err = run(work)
		cancel()
		s.slowest.Store(max(int64(time.Since(began)), s.slowest.Load()/8*7))
		if !mongo.IsTimeout(err) || errors.Is(err, backends.ErrUnknown) || ctx.Err() != nil {
			break
		}
	}
	return err
}

func (s *shard) close() {
	s.updates.Close()
	s.viewUpdates.Close()
	s.reads.Close()
}

// in identifies the calls of p that run a view, or with "" the others.
func (p partition) in(view string) share.Key {
	kind, key, _ := strings.Cut(string(p), "/")
	return share.Key{Kind: kind, View: view, Key: key}
}
