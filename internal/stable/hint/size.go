package hint

import "context"

// PrefixReader is an engine whose database can cut entries short. Retention needs only the time of an entry, with which
// its body begins. Entry is durable.StoredEntry, whose package imports this one.
type PrefixReader[Entry any] interface {
	// EntryPrefixes returns what Entries does, but with only the first 32 bytes of each body.
	EntryPrefixes(ctx context.Context, key string, from, to int64) ([]Entry, error)
}

// Sizer is a [SharedExpirer] that can tell how large logs are without sending them. Retention then visits fewer logs at
// once if they are large.
type Sizer interface {
	// VisitSizes returns about how many bytes it takes to hold the state and the entries of each of keys, whose logs are
	// short. A [PrefixReader] counts only the last entry, because no other is read whole. The result may be outdated,
	// and may omit a key that has no log.
	VisitSizes(ctx context.Context, keys []string) (map[string]int64, error)
}
