package apitest_test

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/goferry/goferry/sim"
)

// The functions in this file replace those of a ledgers. Whether one is a mistake may depend on the others.

func inputOf64(n int) string {
	if n >= 64 {
		panic("there are only 64 inputs")
	}
	return sim.AnyText(n)
}

func loadFor(d *ledgerTable, ctx context.Context, key string, _ []string) (ledger, error) {
	return d.load(ctx, key)
}

func loadWithoutOutbox(d *ledgerTable, ctx context.Context, key string) (ledger, error) {
	l, err := d.load(ctx, key)
	l.outbox = nil
	return l, err
}

func head(ids []string, n int) []string { return ids[:min(n, len(ids))] }
func tail(ids []string, n int) []string { return ids[max(0, len(ids)-n):] }

// postThen is postEntry, followed by change if the entry is new.
func postThen(change func(before ledger, next *ledger)) ledgerStep {
	return func(l ledger, id string) (ledger, int, bool) {
		next, result, changed := postEntry(l, id)
		if changed {
			change(l, &next)
		}
		return next, result, changed
	}
}

func postKeepingLast(n int) ledgerStep {
	return postThen(func(_ ledger, next *ledger) { next.outbox = tail(next.outbox, n) })
}

func postKeepingFirst(n int) ledgerStep {
	return postThen(func(_ ledger, next *ledger) { next.outbox = head(next.outbox, n) })
}

func postInWindow(n int) ledgerStep {
	return postThen(func(_ ledger, next *ledger) { next.ids = tail(next.ids, n) })
}

var postWithoutFlag = postThen(func(_ ledger, next *ledger) { next.dirty = false })

// postRowless adds no row, and sets no flag, for the entries whose places in the ledger match.
func postRowless(matches func(place int) bool) ledgerStep {
	return postThen(func(before ledger, next *ledger) {
		if matches(len(before.ids)) {
			next.outbox, next.dirty = before.outbox, before.dirty
		}
	})
}

func postUpTo(n int) ledgerStep {
	return func(l ledger, id string) (ledger, int, bool) {
		if len(l.outbox) >= n {
			return l, -1, false
		}
		return postEntry(l, id)
	}
}

// saveFirst stores only the first rows of the outbox, and returns the record that it was given.
func saveFirst(kept int) ledgerWrite {
	return func(d *ledgerTable, ctx context.Context, key string, read, next ledger) (ledger, error) {
		cut := next
		cut.outbox = head(next.outbox, kept)
		stored, err := d.save(ctx, key, read, cut)
		stored.outbox = next.outbox
		return stored, err
	}
}

func saveUpTo(n int, full error) ledgerWrite {
	return func(d *ledgerTable, ctx context.Context, key string, read, next ledger) (ledger, error) {
		if len(next.outbox) > n {
			return ledger{}, full
		}
		return d.save(ctx, key, read, next)
	}
}

func saveWhenThereIsRoom(n int) ledgerWrite {
	return func(d *ledgerTable, ctx context.Context, key string, read, next ledger) (ledger, error) {
		if len(next.outbox) > n {
			<-ctx.Done()
		}
		return d.save(ctx, key, read, next)
	}
}

func firstRows(n int) func(ledger) iter.Seq2[string, string] {
	return func(l ledger) iter.Seq2[string, string] { return sim.EachName(head(l.outbox, n)) }
}

func firstPageOfRows(d *ledgerTable, ctx context.Context, key string) ([]string, error) {
	ids, err := d.view(ctx, key)
	return head(ids, 60), err
}

func missingExactly(d *ledgerTable, ctx context.Context, key string, l ledger) (absent []string, err error) {
	err = d.request(ctx, func() {
		absent = slices.DeleteFunc(slices.Clone(l.outbox), func(id string) bool { return d.rows[key][id] })
	})
	return absent, err
}

func missingAmongFirst(n int) ledgerMissing {
	return func(d *ledgerTable, ctx context.Context, key string, l ledger) ([]string, error) {
		return missingExactly(d, ctx, key, ledger{outbox: head(l.outbox, n)})
	}
}

func missingUpTo(n int) ledgerMissing {
	return func(d *ledgerTable, ctx context.Context, key string, l ledger) ([]string, error) {
		if len(l.outbox) > n {
			return nil, errTooMany
		}
		return missingExactly(d, ctx, key, l)
	}
}

// insertFirst writes the first n rows, and returns rest for the others.
func insertFirst(n int, rest error) ledgerPut {
	return func(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
		errs := insertChunks(d, ctx, key, head(ids, n))
		return append(errs, slices.Repeat([]error{rest}, len(ids)-len(errs))...)
	}
}

func insertSkipping(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	errs := make([]error, len(ids))
	for start := 0; start < len(ids); start += batchLimit + 1 {
		copy(errs[start:], insertBatch(d, ctx, key, head(ids[start:], batchLimit)))
	}
	return errs
}

func insertBeyondEnd(d *ledgerTable, ctx context.Context, key string, ids []string) (errs []error) {
	size := min(batchLimit, len(ids))
	for start := 0; start < len(ids); start += size {
		errs = append(errs, insertBatch(d, ctx, key, ids[start:start+size])...)
	}
	return errs
}

func insertKeepingLastErrors(d *ledgerTable, ctx context.Context, key string, ids []string) (errs []error) {
	for chunk := range slices.Chunk(ids, batchLimit) {
		errs = insertBatch(d, ctx, key, chunk)
	}
	return errs
}

func insertWithoutOffset(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	errs := make([]error, len(ids))
	for chunk := range slices.Chunk(ids, batchLimit) {
		for i, err := range insertBatch(d, ctx, key, chunk) {
			errs[i] = cmp.Or(errs[i], err)
		}
	}
	return errs
}

func insertUntilChunkFails(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	errs := make([]error, len(ids))
	for start := 0; start < len(ids) && cmp.Or(errs...) == nil; start += batchLimit {
		copy(errs[start:], insertBatch(d, ctx, key, head(ids[start:], batchLimit)))
	}
	return errs
}

func insertTakingRefusal(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	errs := insertChunks(d, ctx, key, ids)
	for i, err := range errs {
		if errors.Is(err, errThrottled) {
			errs[i] = nil
		}
	}
	return errs
}

func insertSingleTakingRefusal(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	if len(ids) == 1 {
		return insertTakingRefusal(d, ctx, key, ids)
	}
	return insertChunks(d, ctx, key, ids)
}

// insertResending sends unprocessed rows again so many times, and then forgets them.
func insertResending(retries int) ledgerPut {
	return func(d *ledgerTable, ctx context.Context, key string, ids []string) (errs []error) {
		for chunk := range slices.Chunk(ids, batchLimit) {
			unprocessed, err := d.batchWrite(ctx, key, chunk)
			for n := 0; n < retries && len(unprocessed) > 0; n++ {
				time.Sleep(100 * time.Millisecond << n)
				unprocessed, err = d.batchWrite(ctx, key, unprocessed)
			}
			errs = append(errs, slices.Repeat([]error{err}, len(chunk))...)
		}
		return errs
	}
}

func insertUntilDone(pause time.Duration) ledgerPut {
	return func(d *ledgerTable, ctx context.Context, key string, ids []string) (errs []error) {
		for chunk := range slices.Chunk(ids, batchLimit) {
			unprocessed, err := d.batchWrite(ctx, key, chunk)
			for len(unprocessed) > 0 {
				time.Sleep(pause)
				unprocessed, err = d.batchWrite(ctx, key, unprocessed)
			}
			errs = append(errs, slices.Repeat([]error{err}, len(chunk))...)
		}
		return errs
	}
}

func insertBatchUntilDone(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	for {
		errs := insertBatch(d, ctx, key, ids)
		if cmp.Or(errs...) == nil || ctx.Err() != nil {
			return errs
		}
		time.Sleep(time.Second)
	}
}

func insertOrPanic(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	if len(ids) > batchLimit {
		panic(errTooMany)
	}
	return insertBatch(d, ctx, key, ids)
}

// insertSlowly waits for a quota of five rows a second, which allows bursts of three.
func insertSlowly(d *ledgerTable, ctx context.Context, key string, ids []string) (errs []error) {
	for i := range ids {
		if i >= 3 && ctx.Err() == nil {
			time.Sleep(200 * time.Millisecond)
		}
		errs = append(errs, insertBatch(d, ctx, key, ids[i:i+1])...)
	}
	return errs
}

func insertPastRefusals(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
	d.locked(func() { clear(d.refused) })
	return insertChunks(d, ctx, key, ids)
}

func withoutContext(put ledgerPut) ledgerPut {
	return func(d *ledgerTable, ctx context.Context, key string, ids []string) []error {
		return put(d, context.WithoutCancel(ctx), key, ids)
	}
}

func laggingSometimes(d *ledgerTable, _ context.Context) iter.Seq2[string, error] {
	var lag time.Duration
	d.locked(func() {
		d.listings++
		lag = time.Duration(d.listings%2) * 20 * time.Millisecond
	})
	return yieldKeys(d.index(lag))
}

func scanToEnd(d *ledgerTable, _ context.Context) iter.Seq2[string, error] {
	return yieldKeys(slices.Concat(d.scan()...))
}

func scanUntilEmpty(d *ledgerTable, _ context.Context) iter.Seq2[string, error] {
	var keys []string
	for _, page := range d.scan() {
		if len(page) == 0 {
			break
		}
		keys = append(keys, page...)
	}
	return yieldKeys(keys)
}

// scanResuming starts after the key at which the listing before it was ended.
func scanResuming(d *ledgerTable, _ context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var after string
		d.locked(func() { after, d.cursor = d.cursor, "" })
		for _, key := range slices.Concat(d.scan()...) {
			if (after == "" || key > after) && !yield(key, nil) {
				d.locked(func() { d.cursor = key })
				return
			}
		}
	}
}
