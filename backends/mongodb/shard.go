package mongodb

import (
	"context"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/store/share"
)

const (
	// groupWorkers is how many shared calls of one group run at once, and groupSize the most operations in each.
	groupWorkers = 2
	groupSize    = 64

	// slowAfter is the time after which a shared call stops counting against groupWorkers.
	slowAfter = 500 * time.Millisecond
	// sharedTimeout is the first time limit of a shared call, which gets it past a dead connection. Each timeout doubles
	// the limit for the halves of the call, within Config.Timeout.
	sharedTimeout = 2 * time.Second

	// These limit the concurrent calls that keys make alone: on a replica set, on one shard, and across all shards.
	replicaSetSlots = 64
	shardSlots      = 32
	allShardsSlots  = 8
)

// shard holds the groups and limits that the keys of one shard or replica set share. Keys of different shards share no
// call. So a commit needs no two-phase protocol, and an outage stalls only the keys that it affects.
type shard struct {
	reads       *share.Group[*readRequest]
	updates     *share.Group[*logUpdate]
	viewUpdates *share.Group[*logUpdate] // Separate, so that a slow view delays no other write.
	cleanups    *share.Group[*logUpdate] // Separate, so that retention delays no commit.

	// catchUpsApart is for the keys that are set apart. They share transactions with each other, so that after an
	// outage they all recover at once.
	catchUps, catchUpsApart *share.Group[*logUpdate]

	gate        *share.Gate // Limits the calls that keys make alone, and remembers the keys that are set apart.
	backlogGate *share.Gate // Limits how many slots of gate the views take to catch up.
	conflicts   *arbiter    // For the shared transactions.
}

// newShard starts the groups of a shard whose gate has this number of slots.
func (d *DB) newShard(slots int) *shard {
	s := &shard{gate: share.NewGate(slots), backlogGate: share.NewGate(slots), conflicts: newArbiter()}

	s.reads = share.New(share.Config[*readRequest]{
		Workers: groupWorkers, Max: groupSize, Timeout: d.timeout, Slow: slowAfter, Gate: s.gate, Key: (*readRequest).key,
		Run: func(ctx context.Context, batch []*readRequest) []error {
			return d.readTogether(ctx, s, batch, sharedTimeout)
		},
	})

	updates := share.Config[*logUpdate]{
		Workers: groupWorkers, Max: groupSize, Slow: slowAfter, Gate: s.gate, Key: (*logUpdate).key,
		Run: func(ctx context.Context, batch []*logUpdate) []error {
			return sharedCall{DB: d, shard: s, deadline: time.Now().Add(d.timeout), tries: sharedTries}.run(ctx, batch)
		},
	}
	s.updates = share.New(updates)
	s.viewUpdates = share.New(updates)
	s.catchUps = share.New(updates)
	s.cleanups = share.New(updates)

	// The keys that are set apart get one call at a time. Their group has no gate, which would reject them.
	updates.Workers = 1
	updates.Slow = 0
	updates.Gate = nil
	s.catchUpsApart = share.New(updates)
	return s
}

// groupOf returns the group in which u shares a transaction.
func (s *shard) groupOf(u *logUpdate) *share.Group[*logUpdate] {
	switch {
	case u.cleanup:
		return s.cleanups
	case u.view == "":
		return s.updates
	case !u.catchUp:
		return s.viewUpdates
	case s.gate.Suspects(u.key()):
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

// gateKey returns the key under which a gate tracks the calls of p that run view. With "" it is the key of the writes
// that run no view.
func (p partition) gateKey(view string) share.Key {
	kind, key, _ := strings.Cut(string(p), "/")
	return share.Key{Kind: kind, View: view, Key: key}
}
