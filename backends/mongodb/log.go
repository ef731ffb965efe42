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

// mark returns the checkpoint of view, or nil if it has none.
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

// loadLogs reads the logs of partitions in one request, with their states. The result has every partition. For a key
// without a head, logState.head is zero.
func (d *DB) loadLogs(ctx context.Context, partitions ...partition) (map[partition]*logState, error) {
	return d.findLogs(ctx, true, partitions...)
}

// findLogs is like loadLogs, but omits the states unless withState is set. A head that was read without its state must
// not be written back as it is.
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
	if err != nil {
		return logs, err
	}

	for _, raw := range found {
		l := logs[partition(raw.Lookup("k").StringValue())]
		switch raw.Lookup("_id").StringValue() {
		case l.p.head().ID:
			err = bson.Unmarshal(raw, &l.head)
		case l.p.queue().ID:
			err = bson.Unmarshal(raw, &l.queue)
		default:
			m := new(markDoc)
			l.marks = append(l.marks, m)
			err = bson.Unmarshal(raw, m)
		}
		if err != nil {
			return logs, err
		}
	}
	return logs, nil
}

// lockLogs locks the heads of partitions, and then reads their logs and the registry in the same transaction. It is for
// maintenance. It locks first, because a transaction that read first would keep losing to the commits of a busy key.
func (e engine) lockLogs(ctx context.Context, w *writeSet, partitions ...partition) (logs map[partition]*logState, r registryDoc, err error) {
	for _, p := range partitions {
		w.lock(p.head())
	}
	if err := w.flush(ctx); err != nil {
		return nil, r, err
	}

	r, err = get[registryDoc](ctx, e.docs, e.registry())
	if err != nil {
		return nil, r, err
	}

	logs, err = e.loadLogs(ctx, partitions...)
	return logs, r, err
}

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	return e.readLog(ctx, key, ids, true)
}

func (e engine) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	return e.readLog(ctx, key, nil, false)
}

// readLog returns the log of key, with the entries that have these IDs. It copies all bytes, because callers share a
// read and their codecs may keep what they decode.
func (e engine) readLog(ctx context.Context, key string, ids []string, withState bool) (log durable.StoredLog, err error) {
	if err := checkNames(key); err != nil {
		return log, err
	}

	p := e.partition(key)
	refs := p.ids().children(ids)
	result, err := e.read(ctx, readRequest{p: p, log: true, state: withState, ids: refs})
	if err != nil {
		return log, err
	}

	l := result.logs[p]
	log.Contended = len(l.queue.Tickets) > 0
	if l.head.Fence == 0 {
		return log, nil
	}

	log.Fence = l.head.Fence
	log.First = l.head.First
	log.Len = l.head.Len
	log.State = slices.Clone(orEmpty(l.head.State))
	log.Marks = l.publicMarks()

	for _, id := range refs {
		if entry, ok := result.byID[id]; ok {
			entry.Body = slices.Clone(entry.Body)
			entry.Trimmed = entry.Pos < l.head.First
			log.Found = append(log.Found, entry)
		}
	}
	return log, nil
}
