package mongodb

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends/durable"
)

// partitionPage returns the partitions of one page of the listing q, beginning after the _id after. next is the _id
// after which the following page begins, or "" if this page is not full.
func (d *DB) partitionPage(ctx context.Context, q query, after string) (partitions []partition, next string, err error) {
	q = q.where("_id", "$gt", after).only().first(pageLen)

	var refs []ref
	if q.polled {
		refs, err = findRecent[ref](ctx, d, q)
	} else {
		bounded, cancel := context.WithTimeout(ctx, d.timeout)
		defer cancel()
		refs, err = findLatest[ref](bounded, d, allShards, q)
	}

	for _, r := range refs {
		partitions = append(partitions, r.Partition)
	}
	if len(refs) == pageLen {
		next = refs[pageLen-1].ID
	}
	return partitions, next, err
}

// keyPage is like partitionPage, but returns the keys.
func (d *DB) keyPage(ctx context.Context, q query, after string) (keys []string, next string, err error) {
	partitions, next, err := d.partitionPage(ctx, q, after)
	keys = make([]string, len(partitions))
	for i := 0; i < len(keys) && err == nil; i++ {
		keys[i], err = partitions[i].key()
	}
	return keys, next, err
}

func (e engine) List(ctx context.Context, of durable.Listing, from string) (keys []string, next string, err error) {
	all := e.recordsTag()
	queries := [...]query{
		durable.AllKeys:     tagged(all),
		durable.PendingKeys: pendingIn(all),
		durable.ParkedKeys:  tagged(all.parked()),
	}
	return e.keyPage(ctx, queries[of], from)
}

// pendingIn selects the pending documents of a listing. Sweepers poll it, so its results may be stale.
func pendingIn(t tag) query {
	q := tagged(t.pending())
	q.polled = true
	return q
}

// allLogs selects the heads of the kind's logs. It omits keys that are only reserved.
func (e engine) allLogs() query { return tagged(e.logsTag()).where("fence", "$ne", 0) }

func (e engine) ListLogs(ctx context.Context, from string) (keys []string, next string, err error) {
	return e.keyPage(ctx, e.allLogs(), from)
}

func (e engine) ListBehind(ctx context.Context, view string, parked bool, from string) (keys []string, next string, err error) {
	r, err := e.pollRegistry(ctx)
	id := r.view(view).ID
	switch {
	case err != nil || id == 0:
		return nil, "", err
	case parked:
		return e.keyPage(ctx, tagged(e.viewTag(id).parked()), from)
	}
	return e.keyPage(ctx, pendingIn(e.viewTag(id)), from)
}

// Kinds returns the sorted names of the kinds in the collection.
func (d *DB) Kinds(ctx context.Context) (kinds []string, err error) {
	err = d.withSnapshot(ctx, allShards, func(ctx context.Context) error {
		// Each request finds one document of the next kind, and the following one skips the rest of that kind.
		from := formatRef.end()
		for {
			q := query{index: idIndex, filter: bson.M{"_id": bson.M{"$gte": from}}}
			next, err := find[ref](ctx, d, q.only().first(1))
			if err != nil || len(next) == 0 {
				return err
			}

			kind, _, _ := strings.Cut(next[0].ID, "/")
			kinds = append(kinds, kind)
			from = ref{ID: kind}.end()
		}
	})
	if err != nil {
		return nil, fmt.Errorf("mongodb: kinds: %w", err)
	}

	slices.Sort(kinds)
	return kinds, nil
}
