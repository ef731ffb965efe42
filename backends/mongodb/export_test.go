package mongodb

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry/internal/store/share"
)

// UseW1 makes d acknowledge transactions that only the primary has.
func (d *DB) UseW1() { d.concern = writeconcern.W1() }

// PairCleanups makes each cleanup wait for a second one, and runs the two as one batch. d must be idle and not sharded.
func (d *DB) PairCleanups() {
	partners := make(chan *logUpdate)
	results := make(chan []error)

	run := func(ctx context.Context, own []*logUpdate) []error {
		select {
		case partners <- own[0]:
			return <-results
		case partner := <-partners:
			call := sharedCall{DB: d, shard: d.cluster, deadline: time.Now().Add(d.timeout), tries: sharedTries}
			errs := call.run(ctx, []*logUpdate{partner, own[0]})
			results <- errs[:1]
			return errs[1:]
		case <-ctx.Done():
			return []error{ctx.Err()}
		}
	}

	d.cluster.cleanups.Close()
	d.cluster.cleanups = share.New(share.Config[*logUpdate]{Workers: 2, Max: 1, Run: run})
}
