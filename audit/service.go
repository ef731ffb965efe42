package audit

import (
	"context"
	"iter"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
)

// Service audits the named view of a definition, as [Entries] describes. engine is the Kind of the
// database with the definition's name; the service need not be open. It also returns the listing of all
// keys, as ctl.Logs of ferryctl expects.
//
// find reports, by ID, whether the view's rows for an entry are correct, and omits entries whose
// rows are missing. It must report true for an entry that needs no row, such as a rejection
// or one from before [goferry.View.Since]. Rebuild does not know the stored start, and writes no entry
// from before the one in definition, so give that a fixed time.
//
// Service panics if find is nil, or if the definition is invalid or has no such view.
func Service[S, C, E any](
	engine durable.LogEngine, definition goferry.Definition[S, C, E], view string,
	find func(ctx context.Context, entries []goferry.Entry[E]) (map[string]bool, error),
) (View[string, string], func(context.Context) iter.Seq2[string, error]) {
	mustHaveFind("Service", find != nil)
	projection, decode, err := envelope.ViewOf[goferry.Entry[E]](definition, view)
	if err != nil {
		panic("audit: Service: " + err.Error())
	}

	// Entries passes the stored form of a service's entries, and find takes them decoded.
	findStored := func(_ envelope.Store, ctx context.Context, key string, rows []envelope.Row) (map[string]bool, error) {
		entries, err := decode(key, rows)
		if err != nil {
			return nil, err
		}
		return find(ctx, entries)
	}

	store := durable.NewLogOf[envelope.Store](engine)
	audited := Entries(envelope.Store(store), projection, findStored)
	audited.ofService = true
	audited.forgetsIDs = definition.Retention.IDs > 0
	return audited, store.Keys
}
