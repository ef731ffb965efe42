package bundled

import (
	"context"

	"github.com/goferry/goferry/backends/durable"
)

// PrefixReader is an engine whose database can cut entries short. Retention needs only the time of an entry, with which
// its body begins.
type PrefixReader interface {
	// EntryPrefixes returns what Entries does, but with only the first 32 bytes of each body.
	EntryPrefixes(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error)
}

// Sizer is an engine with [Traits].SharesExpiry that is no [PrefixReader]. Retention then holds all entries of a short log,
// which the size in its summary does not cover. Adding them up is too costly for a listing, so it is done only for the logs
// to visit.
type Sizer interface {
	// VisitSizes returns about how many bytes the state and the entries of each of keys have. Their logs are short. The
	// result may be outdated, and may omit a key that has no log.
	VisitSizes(ctx context.Context, keys []string) (map[string]int64, error)
}
