package sim_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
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
