package outbox

import (
	"context"
	"errors"
	"maps"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/enginecall"
)

// errTwoSteps says that writeThrough has written nothing, and that the batch must pass through the outbox.
var errTwoSteps = errors.New("outbox: the batch takes two steps")

// errTwoStepsInDoubt is errTwoSteps after a write that may have happened, or may still happen.
var errTwoStepsInDoubt = errors.New("outbox: the batch takes two steps, unless it is stored already")

// writeThrough stores body, which has the state of next, and the rows of added in one transaction: see [Config].WriteThrough.
//
// It judges no batch. Whatever the store rejects gets its answer from the two steps.
func (p *pipeline[S, I, Row]) writeThrough(
	table Table[Row], ctx context.Context, key string, read, next Record[S, Row], body []byte, added []Entry[Row],
) (Record[S, Row], error) {
	var none Record[S, Row]
	fast := shortcutsOf(table)
	swapWithRows := fast.swapWithRows
	if read.unread {
		swapWithRows = fast.swapUnread
	}
	if swapWithRows == nil || read.Pending() {
		return none, errTwoSteps
	}
	if fast.boundedRows && (len(added) == 0 || len(added) > p.config.MaxRequest) {
		return none, errTwoSteps
	}

	var err error
	next.token, err = swapWithRows(ctx, key, read.token, body, added)
	if err != nil && !fast.neverResends {
		return none, p.afterFailedAtomic(table, ctx, key, read, added, err)
	}

	// Once ctx has ended, a transient refusal tells the caller more than the two steps could. A permanent one would be untrue.
	if mayBeCausedByRows(err) && (ctx.Err() == nil || failure.IsPermanent(err)) {
		return none, errTwoSteps
	}
	if err != nil {
		return none, err
	}

	p.remember(table, key, read, cachedRecord{body, next.token})

	// A step on the returned record must still see the batch's IDs as duplicates.
	next.found = make(map[string]Row, len(read.found)+len(added))
	maps.Copy(next.found, read.found)
	for _, entry := range added {
		next.found[entry.ID] = entry.Row
	}

	next.outbox = rowsByID[Row]{}
	next.unread = false
	next.version++
	return next, nil
}

// mayBeCausedByRows reports whether err is a refusal that a commit without the rows might not get. It need not be
// permanent: a trigger or a lock on the rows' table must not stop commits. A throttle that asks for a pause applies to any write.
func mayBeCausedByRows(err error) bool {
	refusal, ok := errors.AsType[*backends.Error](err)
	return ok && errors.Is(refusal.Class, backends.ErrRefused) && failure.After(err) == 0
}

// rowCommitter translates the write of [Config].WriteThrough for an engine. Keys and IDs are stored as they are.
type rowCommitter[Row any] struct {
	commit func(ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow) (backends.Fence, error)
	rows   codec.Codec[Row, []byte]
}

// swapWithRows replaces the record that has this token, which is not pending, and inserts entries. It does both or neither.
func (c rowCommitter[Row]) swapWithRows(ctx context.Context, key, token string, body []byte, entries []Entry[Row]) (string, error) {
	if err := backends.Ended(ctx, "commit", key); err != nil {
		return "", err
	}
	read, err := recordAt[Row](key, token)
	if err != nil {
		return "", err
	}

	rows := make([]durable.StoredRow, len(entries))
	for i, entry := range entries {
		encoded, err := c.rows.Encode(entry.Row)
		if err != nil {
			return "", errTwoSteps
		}
		rows[i] = durable.StoredRow{ID: entry.ID, Body: encoded}
	}

	fence, err := c.commit(ctx, key, read.Fence, body, rows)
	if err != nil {
		return "", enginecall.Error(ctx, "commit", key, err)
	}
	return tokenOf(fence), nil
}
