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
	queue queueDoc

	// These are only for shared cleanups: see cleanup.go.
	expiry  *expiryInput // Nil unless the transaction expires this log, and the log is short.
	cleaned bool         // The transaction has a cleanup of this log.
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
	return d.findLogs(ctx, true, partitions...)
}

// findLogs is loadLogs, with or without the states. A head that lacks its state must not be put back.
func (d *DB) findLogs(ctx context.Context, withState bool, partitions ...partition) (map[partition]*logState, error) {
	logs := make(map[partition]*logState, len(partitions))
	ranges := make([]bson.M, len(partitions))
	for i, p := range partitions {
		logs[p] = &logState{p: p}
		ranges[i] = bson.M{"_id": bson.M{"$gte": p.head().ID, "$lte": p.queue().ID}}
	}
	if len(partitions) == 0 {
		return logs, nil
	}
	q := inRanges(partitions, ranges)
	if !withState {
		q.fields = bson.M{"state": 0}
	}
	found, err := find[bson.Raw](ctx, d, q)
	for i := 0; i < len(found) && err == nil; i++ {
		l := logs[partition(found[i].Lookup("k").StringValue())]
		switch found[i].Lookup("_id").StringValue() {
		case l.p.head().ID:
			err = bson.Unmarshal(found[i], &l.head)
		case l.p.queue().ID:
			err = bson.Unmarshal(found[i], &l.queue)
		default:
			l.marks = append(l.marks, new(markDoc))
			err = bson.Unmarshal(found[i], l.marks[len(l.marks)-1])
		}
	}
	return logs, err
}

// lockLogs is loadLogs for maintenance, with the registry of the same snapshot. It locks the heads
// first, because a transaction that read first would keep losing to the commits of a busy key.
func (e engine) lockLogs(ctx context.Context, w *writeSet, partitions ...partition) (logs map[partition]*logState, r registryDoc, err error) {
	for _, p := range partitions {
		w.lock(p.head())
	}
	if err = w.flush(ctx); err == nil {
		r, err = get[registryDoc](ctx, e.docs, e.registry())
	}
	if err == nil {
		logs, err = e.loadLogs(ctx, partitions...)
	}
	return logs, r, err
}

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	return e.readLog(ctx, key, ids, true)
}

func (e engine) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	return e.readLog(ctx, key, nil, false)
}

// readLog copies all bytes, because callers share a read and their codecs may keep what they decode.
func (e engine) readLog(ctx context.Context, key string, ids []string, withState bool) (log durable.StoredLog, err error) {
	if err := checkNames(key); err != nil {
		return log, err
	}
	p := e.partition(key)
	refs := p.ids().children(ids)
	result, err := e.read(ctx, read{p: p, log: true, state: withState, ids: refs})
	if err != nil {
		return log, err
	}
	l := result.logs[p]
	if log.Contended = len(l.queue.Tickets) > 0; l.head.Fence == 0 {
		return log, nil
	}
	log.Fence, log.First, log.Len = l.head.Fence, l.head.First, l.head.Len
	log.State, log.Marks = slices.Clone(orEmpty(l.head.State)), l.publicMarks()
	for _, id := range refs {
		if entry, ok := result.byID[id]; ok {
			entry.Body, entry.Trimmed = slices.Clone(entry.Body), entry.Pos < l.head.First
			log.Found = append(log.Found, entry)
		}
	}
	return log, nil
}
