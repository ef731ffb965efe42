package mongodb

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// logState is the head and the checkpoints of one log, as a snapshot or transaction sees them.
type logState struct {
	p     partition
	head  headDoc
	marks []*markDoc
}

// mark returns nil if the view has no checkpoint.
func (l *logState) mark(view string) *markDoc {
	if i := slices.IndexFunc(l.marks, func(m *markDoc) bool { return m.View == view }); i >= 0 {
		return l.marks[i]
	}
	return nil
}

func (l *logState) publicMarks() (marks []backends.Mark) {
	for _, m := range l.marks {
		marks = append(marks, m.public(l.head.Len))
	}
	return marks
}

// loadLogs returns a state for every partition, in one request.
func (d *DB) loadLogs(ctx context.Context, partitions ...partition) (map[partition]*logState, error) {
	logs := make(map[partition]*logState, len(partitions))
	ranges := make([]bson.M, len(partitions))
	for i, p := range partitions {
		logs[p] = &logState{p: p}
		ranges[i] = bson.M{"_id": bson.M{"$gte": p.head().ID, "$lt": p.head().end()}}
	}
	found, err := find[bson.Raw](ctx, d, query{index: idIndex, filter: bson.M{"k": bson.M{"$in": partitions}, "$or": ranges}})
	for i := 0; i < len(found) && err == nil; i++ {
		l := logs[partition(found[i].Lookup("k").StringValue())]
		if found[i].Lookup("view").IsZero() {
			err = bson.Unmarshal(found[i], &l.head)
		} else {
			l.marks = append(l.marks, new(markDoc))
			err = bson.Unmarshal(found[i], l.marks[len(l.marks)-1])
		}
	}
	return logs, err
}

// lockLogs is loadLogs for maintenance. It locks the heads first, because a transaction that read
// first would keep losing to the commits of a busy key.
func (d *DB) lockLogs(ctx context.Context, w *writeSet, partitions ...partition) (map[partition]*logState, error) {
	for _, p := range partitions {
		w.lock(p.head())
	}
	if err := w.flush(ctx); err != nil {
		return nil, err
	}
	return d.loadLogs(ctx, partitions...)
}

// logRead is a call of ReadLog and its result.
type logRead struct {
	p   partition
	ids []ref
	log durable.StoredLog
}

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	p := e.partition(key)
	read := &logRead{p: p, ids: p.ids().children(ids)}
	err := checkNames(key)
	if err == nil && e.sharded {
		err = e.readLogs(ctx, []*logRead{read})[0]
	} else if err == nil {
		err = e.reads.Do(ctx, read)
	}
	if err != nil {
		return durable.StoredLog{}, rejected(ctx, err) // The group may still be using read.
	}
	return read.log, nil
}

// readLogs serves reads of one shard from one snapshot.
func (d *DB) readLogs(ctx context.Context, reads []*logRead) []error {
	var partitions []partition
	var ids []ref
	for _, r := range reads {
		partitions, ids = append(partitions, r.p), append(ids, r.ids...)
	}
	err := d.snapshot(ctx, partitions[0], func(ctx context.Context) error {
		logs, err := d.loadLogs(ctx, partitions...)
		if err != nil {
			return err
		}
		entries, err := d.entriesByID(ctx, slices.DeleteFunc(ids, func(id ref) bool { return logs[id.Partition].head.Fence == 0 }))
		for _, r := range reads {
			r.fill(logs[r.p], entries)
		}
		return err
	})
	return slices.Repeat([]error{err}, len(reads))
}

// fill copies all bytes, because callers share a read and their codecs may keep what they decode.
func (r *logRead) fill(l *logState, entries map[ref]durable.StoredEntry) {
	if l.head.Fence == 0 {
		return
	}
	r.log = durable.StoredLog{
		Fence: l.head.Fence, First: l.head.First, Len: l.head.Len, State: slices.Clone(orEmpty(l.head.State)), Marks: l.publicMarks(),
	}
	for _, id := range r.ids {
		if entry, ok := entries[id]; ok {
			entry.Body, entry.Trimmed = slices.Clone(entry.Body), entry.Pos < l.head.First
			r.log.Found = append(r.log.Found, entry)
		}
	}
}
