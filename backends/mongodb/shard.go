package mongodb

import (
	"context"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/stable/share"
)

const (
	groupWorkers, groupSize = 2, 64
	// After slowTime, another call starts beside a shared one. sharedTime is its first deadline, which gets
	// it past a dead connection. Each timeout doubles that for its halves, within Config.Timeout.
	slowTime, sharedTime = 500 * time.Millisecond, 2 * time.Second
	// The number of calls that keys make alone: on a replica set, on one shard, and across all shards.
	replicaSetSlots, shardSlots, allShardsSlots = 64, 32, 8
)

// shard is what the keys of one shard or replica set share. Keys of different shards share nothing,
// so their commits have one phase and an outage stalls only the keys that it affects.
type shard struct {
	reads       *share.Group[*read]
	updates     *share.Group[*logUpdate]
	viewUpdates *share.Group[*logUpdate] // Separate, so that a slow view delays no other write.
	cleanups    *share.Group[*logUpdate] // Separate, so that retention delays no commit.
	// The keys that are set apart catch up with each other, so after an outage they all return at once.
	catchUps, catchUpsApart *share.Group[*logUpdate]

	alone     *share.Gate
	backlog   *share.Gate // Limits the slots of alone that views take to catch up.
	conflicts *arbiter
}

func (d *DB) newShard(slots int) *shard {
	s := &shard{alone: share.NewGate(slots, 0), backlog: share.NewGate(slots, 0), conflicts: newArbiter()}
	s.reads = share.New(share.Config[*read]{
		Workers: groupWorkers, Max: groupSize, Timeout: d.timeout, Slow: slowTime, Gate: s.alone, Key: (*read).key,
		Run: func(ctx context.Context, batch []*read) []error { return d.readTogether(ctx, s, batch, sharedTime) },
	})
	updates := share.Config[*logUpdate]{
		Workers: groupWorkers, Max: groupSize, Slow: slowTime, Gate: s.alone, Key: (*logUpdate).key,
		Run: func(ctx context.Context, batch []*logUpdate) []error {
			return sharedCall{DB: d, shard: s, ends: time.Now().Add(d.timeout), tries: sharedTries}.run(ctx, batch)
		},
	}
	s.updates, s.viewUpdates, s.catchUps = share.New(updates), share.New(updates), share.New(updates)
	s.cleanups = share.New(updates)
	updates.Workers, updates.Slow, updates.Gate = 1, 0, nil
	s.catchUpsApart = share.New(updates)
	return s
}

func (s *shard) groupOf(u *logUpdate) *share.Group[*logUpdate] {
	switch {
	case u.cleanup:
		return s.cleanups
	case u.view == "":
		return s.updates
	case !u.catchUp:
		return s.viewUpdates
	case s.alone.Suspects(u.key()):
		return s.catchUpsApart
	}
	return s.catchUps
}

func (s *shard) close() {
	for _, g := range []*share.Group[*logUpdate]{s.updates, s.viewUpdates, s.cleanups, s.catchUps, s.catchUpsApart} {
		g.Close()
	}
	s.reads.Close()
}

// in identifies the calls of p that run a view, or with "" the others.
func (p partition) in(view string) share.Key {
	kind, key, _ := strings.Cut(string(p), "/")
	return share.Key{Kind: kind, View: view, Key: key}
}
