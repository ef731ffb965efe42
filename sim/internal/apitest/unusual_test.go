package apitest_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/sim"
)

// Every store here is correct, so no new check of the kit may fail it.
func TestUnusualStoresPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit many times")
	}

	tests := map[string]func(*testing.T){
		"rows ignore the context":                              variant{send: sendAlways}.test,
		"whole records ignore the context":                     variant{send: sendAlways, project: projectWhole}.test,
		"a request fails after it was applied":                 variant{send: sendThenCheck}.test,
		"a request of a projection fails after it was applied": variant{send: sendThenCheck, project: projectWhole}.test,
		"requests have timeouts":                               variant{send: sendWithTimeout}.test,
		"requests watch the context until it ends":             variant{send: sendAndWatch}.test,
		"read retries without the context":                     variant{read: readAgain}.test,
		"read returns part of a record with its error":         variant{read: readPartly}.test,
		"read sorts the entries":                               variant{read: readSorted}.test,
		"missing caches complete views":                        variant{missing: missingCached()}.test,
		"missing names every row":                              variant{missing: missingAll}.test,
		"missing names every row after an error":               variant{missing: missingAllOnError}.test,
		"missing answers in another order":                     variant{missing: missingReversed}.test,
		"put stops and fails the rest":                         variant{put: putUntilError}.test,
		"put fails all rows if one fails":                      variant{put: putWithOneError}.test,
		"put writes concurrently":                              variant{put: putConcurrently}.test,
		"put retries without the context":                      variant{put: putAgain}.test,
		"put goes on in the background":                        variant{put: putInBackground}.test,
		"clear ignores the context":                            variant{clear: clearAlways}.test,
		"state is partly stored and not comparable":            testAccounts(1000),
		"the smallest window":                                  testAccounts(60),
		"a log has no optional methods":                        logVariant{}.test,
		"the put of a log stops and fails the rest":            logVariant{put: putUntilError}.test,
		"the put of a log retries":                             logVariant{put: putAgain}.test,

		"an outbox":                                ledgers{}.test,
		"the outbox is the marker":                 ledgers{pending: ledger.hasOutbox}.test,
		"an outbox with the smallest window":       ledgers{step: postInWindow(60)}.test,
		"an outbox with ReadFor":                   ledgers{readFor: loadFor}.test,
		"a full outbox refuses commits":            ledgers{write: saveUpTo(60, errThrottled)}.test,
		"a full outbox refuses them permanently":   ledgers{write: saveUpTo(60, errTooMany)}.test,
		"a full outbox makes commits wait":         ledgers{write: saveWhenThereIsRoom(60)}.test,
		"a full outbox rejects inputs":             ledgers{step: postUpTo(60)}.test,
		"a full outbox would cut its rows off":     ledgers{of: firstRows(64), write: saveUpTo(64, errTooMany)}.test,
		"there are 64 inputs, which repeat":        ledgers{input: func(n int) string { return sim.AnyText(n % 64) }}.test,
		"there are 64 inputs, and then a panic":    ledgers{input: inputOf64}.test,
		"View returns its first page":              ledgers{view: firstPageOfRows}.test,
		"put is meant for RowsChunked":             ledgers{put: insertBatch}.test,
		"such a put panics for too many rows":      ledgers{put: insertOrPanic}.test,
		"such a put retries too many rows":         ledgers{put: insertBatchUntilDone}.test,
		"put is slow":                              ledgers{put: insertSlowly}.test,
		"a row depends on the state":               ledgers{step: postRowless(func(n int) bool { return n >= 20 }), alwaysFlags: true}.test,
		"the first commit has nothing to project":  ledgers{step: postRowless(func(n int) bool { return n == 0 })}.test,
		"the second commit has nothing to project": ledgers{step: postRowless(func(n int) bool { return n%2 == 1 })}.test,
		"three commits have nothing to project":    ledgers{step: postRowless(func(n int) bool { return n < 3 })}.test,
		"a listing lags":                           ledgers{keys: laggingBy(20 * time.Millisecond)}.test,
		"the listing of a projection lags":         ledgers{keys: laggingBy(20 * time.Millisecond), atOnce: true}.test,
		"every other listing lags":                 ledgers{keys: laggingSometimes}.test,
		"a filtered scan has empty pages":          ledgers{keys: scanToEnd}.test,

		"refusals: put reports unprocessed rows":       ledgers{refuses: true}.test,
		"refusals: a projection reports them":          ledgers{refuses: true, atOnce: true}.test,
		"refusals: the put of a log reports them":      testRefusingLog(insertChunks),
		"refusals: put resends until it succeeds":      ledgers{put: insertUntilDone(time.Second), refuses: true}.test,
		"refusals: put does so without a pause":        ledgers{put: insertUntilDone(0), refuses: true}.test,
		"refusals: put does so without its context":    ledgers{put: withoutContext(insertUntilDone(time.Second)), refuses: true}.test,
		"refusals: put is slow":                        ledgers{put: insertSlowly, refuses: true}.test,
		"refusals: the store takes 100 rows at a time": ledgers{missing: missingExactly, put: insertFirst(100, errThrottled), refuses: true}.test,
		"refusals: a small window and a full outbox":   ledgers{step: postInWindow(60), write: saveUpTo(100, errTooMany), refuses: true}.test,
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func sendAlways(_ context.Context, apply func()) error {
	apply()
	return nil
}

func sendThenCheck(ctx context.Context, apply func()) error {
	apply()
	return context.Cause(ctx)
}

func sendWithTimeout(ctx context.Context, apply func()) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return sendUnlessEnded(ctx, apply)
}

func sendAndWatch(ctx context.Context, apply func()) error {
	context.AfterFunc(ctx, func() {})
	return sendUnlessEnded(ctx, apply)
}

func readAgain(b *bucket, ctx context.Context, key string) (roster, error) {
	if r, err := readRoster(b, ctx, key); err == nil {
		return r, nil
	}
	return readRoster(b, context.WithoutCancel(ctx), key)
}

func readPartly(b *bucket, ctx context.Context, key string) (roster, error) {
	r, err := readRoster(b, ctx, key)
	if err == nil && ctx.Err() != nil {
		return roster{Revision: r.Revision}, ctx.Err()
	}
	return r, err
}

func readSorted(b *bucket, ctx context.Context, key string) (roster, error) {
	r, err := readRoster(b, ctx, key)
	slices.Sort(r.Names)
	return r, err
}

func missingCached() func(*bucket, context.Context, string, roster) ([]string, error) {
	var complete sync.Map // from a key to the length at which it had every row
	return func(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
		if length, _ := complete.Load(key); length == len(r.Names) {
			return nil, nil
		}
		absent, err := missingRows(b, ctx, key, r)
		if err == nil && len(absent) == 0 {
			complete.Store(key, len(r.Names))
		}
		return absent, err
	}
}

func missingAll(_ *bucket, _ context.Context, _ string, r roster) ([]string, error) {
	return r.Names, nil
}

func missingAllOnError(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
	if absent, err := missingRows(b, ctx, key, r); err == nil {
		return absent, nil
	}
	return r.Names, nil
}

func missingReversed(b *bucket, ctx context.Context, key string, r roster) ([]string, error) {
	absent, err := missingRows(b, ctx, key, r)
	slices.Reverse(absent)
	return absent, err
}

func putUntilError(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := make([]error, len(names))
	for i := range names {
		if i > 0 && errs[i-1] != nil {
			errs[i] = &backends.Error{Op: "put", Class: backends.ErrRefused}
			continue
		}
		errs[i] = putRows(b, ctx, key, names[i:i+1])[0]
	}
	return errs
}

func putWithOneError(b *bucket, ctx context.Context, key string, names []string) []error {
	return slices.Repeat([]error{errors.Join(putRows(b, ctx, key, names)...)}, len(names))
}

func putConcurrently(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := make([]error, len(names))
	var all sync.WaitGroup
	for i := range names {
		all.Go(func() { errs[i] = putRows(b, ctx, key, names[i:i+1])[0] })
	}
	all.Wait()
	return errs
}

func putAgain(b *bucket, ctx context.Context, key string, names []string) []error {
	if errs := putRows(b, ctx, key, names); cmp.Or(errs...) == nil {
		return errs
	}
	return putRows(b, context.WithoutCancel(ctx), key, names)
}

func putInBackground(b *bucket, ctx context.Context, key string, names []string) []error {
	result := make(chan []error, 1)
	go func() { result <- putRows(b, context.WithoutCancel(ctx), key, names) }()
	select {
	case errs := <-result:
		return errs
	case <-ctx.Done():
		return slices.Repeat([]error{ctx.Err()}, len(names))
	}
}

func clearAlways(b *bucket, ctx context.Context, key string, r roster) error {
	return clearFlag(b, context.WithoutCancel(ctx), key, r)
}
