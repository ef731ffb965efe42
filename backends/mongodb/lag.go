package mongodb

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/backends"
)

// totals summarizes the documents of a query.
type totals struct {
	Count   int64         `bson:"count"`
	Oldest  bson.DateTime `bson:"oldest"`
	Entries int64         `bson:"entries"` // Of heads only.
}

func (d *DB) total(ctx context.Context, q query) (t totals, err error) {
	cursor, err := d.docs.Aggregate(ctx, []bson.M{{"$match": q.filter}, {"$group": bson.M{
		"_id": nil, "count": bson.M{"$sum": 1}, "oldest": bson.M{"$min": "$since"},
		"entries": bson.M{"$sum": bson.M{"$subtract": bson.A{"$len", "$first"}}},
	}}}, options.Aggregate().SetHint(q.index))
	if err != nil {
		return t, err
	}
	defer cursor.Close(ctx)
	if !cursor.Next(ctx) {
		return t, cursor.Err()
	}
	err = cursor.Decode(&t)
	return t, err
}

func (t totals) addTo(lag *backends.Lag) {
	if t.Count > 0 {
		lag.Pending, lag.Entries, lag.Age = lag.Pending+t.Count, lag.Entries+t.Entries, max(lag.Age, time.Since(t.Oldest.Time()))
	}
}

// listedLag counts the pending and parked documents of a listing.
func (d *DB) listedLag(ctx context.Context, t tag) (lag backends.Lag, err error) {
	pending, err := d.total(ctx, tagged(t.pending()))
	if err != nil {
		return lag, err
	}
	parked, err := d.total(ctx, tagged(t.parked()))
	pending.addTo(&lag)
	lag.Parked = parked.Count
	return lag, err
}

func (e engine) Lag(ctx context.Context) (lag backends.Lag, err error) {
	err = e.snapshot(ctx, allShards, func(ctx context.Context) (err error) {
		lag, err = e.listedLag(ctx, e.recordsTag())
		return err
	})
	return lag, err
}

// viewLag returns the ID of a view, 0 if it is unknown, and its lag without the backlog of its
// checkpoints.
func (e engine) viewLag(ctx context.Context, view string) (id int64, lag backends.Lag, err error) {
	r, err := get[registryDoc](ctx, e.docs, e.registry())
	v := r.view(view)
	if err != nil || v.ID == 0 {
		return 0, lag, err
	}
	if lag, err = e.listedLag(ctx, e.viewTag(v.ID)); err != nil || v.Since == 0 {
		return v.ID, lag, err
	}
	unreached, err := e.total(ctx, e.allLogs().where("_id", "$gt", r.After).where("views", "$ne", v.ID))
	unreached.Oldest = v.Since
	unreached.addTo(&lag)
	return v.ID, lag, err
}

func (e engine) LagOf(ctx context.Context, view string) (lag backends.Lag, err error) {
	err = e.snapshot(ctx, allShards, func(ctx context.Context) (err error) {
		var id int64
		if id, lag, err = e.viewLag(ctx, view); err != nil || lag.Pending == 0 {
			return err
		}
		backlog, err := e.backlog(ctx, e.viewTag(id).pending())
		lag.Entries += backlog
		return err
	})
	return lag, err
}

// backlog joins checkpoints with their heads page by page. Across shards, $lookup would send one
// request per checkpoint.
func (d *DB) backlog(ctx context.Context, t tag) (entries int64, err error) {
	for after := ""; ; {
		marks, err := find[markDoc](ctx, d, tagged(t).where("_id", "$gt", after).first(pageLen))
		if err != nil {
			return 0, err
		}
		refs := make([]ref, len(marks))
		for i, m := range marks {
			refs[i], after = m.Doc.Ref.Partition.head(), m.Doc.Ref.ID
			entries += int64(m.Retrying+m.Parked) - m.Shown
		}
		heads, err := lookup[headDoc](ctx, d, refs, "len")
		for _, head := range heads {
			entries += head.Len
		}
		if err != nil || len(marks) < pageLen {
			return entries, err
		}
	}
}

func (e engine) Progress(ctx context.Context, view string) (behind, logs int64, err error) {
	err = e.snapshot(ctx, allShards, func(ctx context.Context) error {
		all, err := e.total(ctx, e.allLogs())
		if err != nil {
			return err
		}
		id, lag, err := e.viewLag(ctx, view)
		if behind, logs = lag.Pending+lag.Parked, all.Count; id == 0 {
			behind = logs
		}
		return err
	})
	return behind, logs, err
}
