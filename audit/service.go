package audit

import (
	"cmp"
	"context"
	"iter"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// Service is [Entries] for the named view of a definition. engine is the Kind of the database with
// the definition's name; the service need not be open. It also returns the listing of all keys, as
// ctl.Logs of ferryctl expects.
//
// find reports, by ID, whether the view's rows for an entry are correct, and omits entries whose
// rows are missing. It must report true for an entry that needs no row, such as a rejection
// or one from before [goferry.View.Since].
//
// Service panics if find is nil, or if the definition is invalid or has no such view.
func Service[S, C, E any](
	engine durable.LogEngine, definition goferry.Definition[S, C, E], view string,
	find func(ctx context.Context, entries []goferry.Entry[E]) (map[string]bool, error),
) (View[string, string], func(context.Context) iter.Seq2[string, error]) {
	mustBeSingle("Service", view, false, find == nil)
	projection, decode, err := envelope.ViewOf[goferry.Entry[E]](definition, view)
	if err != nil {
		panic("audit: Service: " + err.Error())
	}
	store := durable.NewLogOf[envelope.Store](engine)
	entries := Entries(envelope.Store(store), projection, func(_ envelope.Store, ctx context.Context, key string, rows []envelope.Row) (map[string]bool, error) {
		decoded, err := decode(key, rows)
		if err != nil {
			return nil, err
		}
		return find(ctx, decoded)
	})
	entries.checkIDs = func(ctx context.Context, key string, first int64) error {
		if definition.Retention.IDs > 0 { // A key that was removed and is in use again has no gap.
			return errForgotten
		}
		return checkGaps(ctx, engine, key, first)
	}
	return entries, store.Keys
}

var errForgotten = failure.New("audit: retention may have removed the entry, so its row is kept")

// checkGaps fails with errForgotten if an offset before first has no ID.
func checkGaps(ctx context.Context, engine durable.LogEngine, key string, first int64) error {
	expirer, expires := durable.As[durable.Expirer](engine)
	for next := int64(0); next < first; {
		if !expires { // A wrapper may hide it.
			return errForgotten
		}
		page, err := expirer.Identities(ctx, key, next, first)
		if next += int64(len(page)); err != nil || len(page) == 0 || page[len(page)-1].Pos != next-1 {
			return cmp.Or(err, errForgotten)
		}
	}
	return nil
}
