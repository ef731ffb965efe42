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
	Pending int64         `bson:"pending"` // Of checkpoints and records, as is Parked.
	Parked  int64         `bson:"parked"`
}

func (d *DB) total(ctx context.Context, q query) (t totals, err error) {
	cursor, err := d.docs.Aggregate(ctx, []bson.M{{"$match": q.filter}, {"$group": bson.M{
		"_id": nil, "count": bson.M{"$sum": 1}, "oldest": bson.M{"$min": "$since"},
		"entries": bson.M{"$sum": bson.M{"$subtract": bson.A{"$len", "$first"}}},
		"pending": countIf("$since"), "parked": countIf("$parked"),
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

// countIf counts the documents that have a field which is omitted when empty.
func countIf(field string) bson.M { return bson.M{"$sum": bson.M{"$cond": bson.A{field, 1, 0}}} }

// lag counts a pending key with a parked entry as both pending and parked.
func (t totals) lag() backends.Lag {
	lag := backends.Lag{Pending: t.Pending, Parked: t.Parked, Entries: t.Entries}
	if t.Pending > 0 {
		lag.Age = max(0, time.Since(t.Oldest.Time()))
	}
	return lag
}

// behind summarizes the pending and parked documents of a listing.
func (d *DB) behind(ctx context.Context, t tag) (totals, error) {
	return d.total(ctx, tagged(t).where("tags", "$in", []tag{t.pending(), t.parked()}))
}

func (e engine) Lag(ctx context.Context) (lag backends.Lag, err error) {
	err = e.snapshot(ctx, allShards, func(ctx context.Context) error {
		t, err := e.behind(ctx, e.recordsTag())
		lag = t.lag()
		return err
	})
	return lag, err
}

// viewBehind returns the ID of a view, 0 if it is unknown, and the logs that it lacks. Entries omits
// the backlog of its checkpoints.
func (e engine) viewBehind(ctx context.Context, view string) (id int64, t totals, err error) {
	r, err := get[registryDoc](ctx, e.docs, e.registry())
	v := r.view(view)
	if err != nil || v.ID == 0 {
		return 0, t, err
	}
	if t, err = e.behind(ctx, e.viewTag(v.ID)); err != nil || v.Since == 0 {
		return v.ID, t, err
	}
	unreached, err := e.total(ctx, e.allLogs().where("_id", "$gt", r.After).where("views", "$ne", v.ID))
	if unreached.Count > 0 && (t.Pending == 0 || v.Since < t.Oldest) {
		t.Oldest = v.Since
	}
	t.Count, t.Pending, t.Entries = t.Count+unreached.Count, t.Pending+unreached.Count, unreached.Entries
	return v.ID, t, err
}

func (e engine) LagOf(ctx context.Context, view string) (lag backends.Lag, err error) {
	err = e.snapshot(ctx, allShards, func(ctx context.Context) error {
		id, t, err := e.viewBehind(ctx, view)
		if lag = t.lag(); err != nil || lag.Pending == 0 {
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
		id, t, err := e.viewBehind(ctx, view)
		if behind, logs = t.Count, all.Count; id == 0 {
			behind = logs
		}
		return err
	})
	return behind, logs, err
}
