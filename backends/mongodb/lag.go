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
	Group   int64         `bson:"_id"`
	Count   int64         `bson:"count"`
	Oldest  bson.DateTime `bson:"oldest"`  // The earliest time since which a document is pending.
	Entries int64         `bson:"entries"` // For heads: the entries that are not trimmed.
	Pending int64         `bson:"pending"` // For checkpoints and records: how many are pending.
	Parked  int64         `bson:"parked"`  // For checkpoints and records: how many are parked, or have a parked entry.
}

// totalsBy summarizes the documents of q for each value of group, which is nil or an int64 field.
func (d *DB) totalsBy(ctx context.Context, q query, group any) (map[int64]totals, error) {
	cursor, err := d.docs.Aggregate(ctx, []bson.M{{"$match": q.filter}, {"$group": bson.M{
		"_id":     group,
		"count":   bson.M{"$sum": 1},
		"oldest":  bson.M{"$min": "$since"},
		"entries": bson.M{"$sum": bson.M{"$subtract": bson.A{"$len", "$first"}}},
		"pending": countIf("$since"),
		"parked":  countIf("$parked"),
	}}}, options.Aggregate().SetHint(q.index))

	var all []totals
	if err == nil {
		err = cursor.All(ctx, &all)
	}

	groups := map[int64]totals{}
	for _, t := range all {
		groups[t.Group] = t
	}
	return groups, err
}

// total summarizes all documents of q.
func (d *DB) total(ctx context.Context, q query) (totals, error) {
	groups, err := d.totalsBy(ctx, q, nil)
	return groups[0], err
}

// countIf returns an accumulator that counts the documents in which field is set. The field must be omitted when empty.
func countIf(field string) bson.M { return bson.M{"$sum": bson.M{"$cond": bson.A{field, 1, 0}}} }

// lag returns t as a Lag. A pending key with a parked entry counts as both pending and parked.
func (t totals) lag() backends.Lag {
	lag := backends.Lag{Pending: t.Pending, Parked: t.Parked, Entries: t.Entries}
	if t.Pending > 0 {
		lag.Age = max(0, time.Since(t.Oldest.Time()))
	}
	return lag
}

// unfinished selects the pending and parked documents of listings.
func unfinished(listings ...tag) query {
	tags := []tag{}
	for _, t := range listings {
		tags = append(tags, t.pending(), t.parked())
	}
	return tagged("").where("tags", "$in", tags)
}

func (e engine) Lag(ctx context.Context) (lag backends.Lag, err error) {
	err = e.withSnapshot(ctx, allShards, func(ctx context.Context) error {
		t, err := e.total(ctx, unfinished(e.recordsTag()))
		lag = t.lag()
		return err
	})
	return lag, err
}

// viewsBehind summarizes the logs in which each of views is behind, by the view's ID. Entries counts only the entries
// of logs that have no checkpoint yet; backlog counts the others. It takes one request, and one more for each view that
// is being registered.
func (e engine) viewsBehind(ctx context.Context, r registryDoc, views ...string) (map[int64]totals, error) {
	listings := make([]tag, len(views))
	for i, view := range views {
		listings[i] = e.viewTag(r.view(view).ID) // Nothing has the tag of an unknown view.
	}

	byID, err := e.totalsBy(ctx, unfinished(listings...), "$viewId")
	for i := 0; i < len(views) && err == nil; i++ {
		v := r.view(views[i])
		if v.Since == 0 {
			continue
		}

		// The view is being registered. The logs that have no checkpoint of it yet count as pending since that began.
		var unreached totals
		unreached, err = e.total(ctx, e.allLogs().where("_id", "$gt", r.After).where("views", "$ne", v.ID))

		t := byID[v.ID]
		if unreached.Count > 0 && (t.Pending == 0 || v.Since < t.Oldest) {
			t.Oldest = v.Since
		}
		t.Count += unreached.Count
		t.Pending += unreached.Count
		t.Entries = unreached.Entries
		byID[v.ID] = t
	}
	return byID, err
}

// lags returns the lag of each of views. The result has their length even after an error.
func (e engine) lags(ctx context.Context, r registryDoc, views ...string) ([]backends.Lag, error) {
	byID, err := e.viewsBehind(ctx, r, views...)
	lags := make([]backends.Lag, len(views))
	for i := 0; i < len(views) && err == nil; i++ {
		id := r.view(views[i]).ID
		lags[i] = byID[id].lag()

		if lags[i].Pending > 0 {
			var backlog int64
			backlog, err = e.backlog(ctx, e.viewTag(id).pending())
			lags[i].Entries += backlog
		}
	}
	return lags, err
}

func (e engine) LagOf(ctx context.Context, view string) (lag backends.Lag, err error) {
	err = e.withSnapshot(ctx, allShards, func(ctx context.Context) error {
		r, err := get[registryDoc](ctx, e.docs, e.registry())
		if err != nil {
			return err
		}

		lags, err := e.lags(ctx, r, view)
		lag = lags[0]
		return err
	})
	return lag, err
}

// PollLags implements durable.LagPoller. It takes two requests if all views have caught up.
func (e engine) PollLags(ctx context.Context, views []string) (lags []backends.Lag, err error) {
	r, err := e.pollRegistry(ctx)
	if err != nil {
		return nil, err
	}

	err = e.readRecent(ctx, max(e.timeout, scanTimeout), func(ctx context.Context) (err error) {
		lags, err = e.lags(ctx, r, views...)
		return err
	})
	return lags, err
}

// backlog returns how many entries the checkpoints with the tag t have yet to project, including the skipped ones. It
// joins them with their heads page by page. Across shards, $lookup would send one request per checkpoint.
func (d *DB) backlog(ctx context.Context, t tag) (entries int64, err error) {
	after := ""
	for {
		marks, err := find[markDoc](ctx, d, tagged(t).where("_id", "$gt", after).first(pageLen))
		if err != nil {
			return 0, err
		}

		refs := make([]ref, len(marks))
		projected := map[partition]int64{}
		for i, m := range marks {
			refs[i] = m.Doc.Ref.Partition.head()
			projected[m.Doc.Ref.Partition] = m.Shown - int64(m.Retrying+m.Parked)
			after = m.Doc.Ref.ID
		}

		heads, err := lookup[headDoc](ctx, d, refs, "len")
		for _, head := range heads {
			// A poll has no snapshot, so the log may have been deleted since its checkpoint was read.
			entries += max(0, head.Len-projected[head.Doc.Ref.Partition])
		}
		if err != nil || len(marks) < pageLen {
			return entries, err
		}
	}
}

func (e engine) Progress(ctx context.Context, view string) (behind, logs int64, err error) {
	err = e.withSnapshot(ctx, allShards, func(ctx context.Context) error {
		all, err := e.total(ctx, e.allLogs())
		if err != nil {
			return err
		}
		r, err := get[registryDoc](ctx, e.docs, e.registry())
		if err != nil {
			return err
		}

		byID, err := e.viewsBehind(ctx, r, view)
		id := r.view(view).ID
		logs = all.Count
		behind = byID[id].Count
		if id == 0 {
			behind = logs // No log has a checkpoint of an unknown view.
		}
		return err
	})
	return behind, logs, err
}
