package goferry

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"unicode/utf8"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// maxMetadataBytes is small because every message of an entry inherits a copy.
const maxMetadataBytes = 4096

// Tracer connects requests to their deliveries through their metadata: see [Pipeline].Trace. Its
// functions are called concurrently, and either may be nil.
type Tracer struct {
	// Metadata returns what to add to a request that is submitted with ctx. The request's own values
	// take precedence, and nothing is added if the result would be invalid.
	Metadata func(ctx context.Context) map[string]string
	// Deliver is called before a view gets entries, with the metadata of each, and with the view
	// "goferry:messages" before messages or routed commands are submitted.
	// It returns the context of that delivery, and a function that is called with its error.
	Deliver func(ctx context.Context, view string, metadata []map[string]string) (_ context.Context, end func(error))

	_ struct{}
}

// metadata returns what to store for a request with own.
func (t *Tracer) metadata(ctx context.Context, own map[string]string) (envelope.JSON, error) {
	if t.Metadata != nil {
		if all := maps.Clone(t.Metadata(ctx)); all != nil {
			maps.Copy(all, own)
			if encoded, err := encodeMetadata(all); err == nil {
				return encoded, nil
			}
		}
	}
	return encodeMetadata(own)
}

// traced calls deliver, which hands items to view.
func traced[T any](ctx context.Context, t *Tracer, view string, items []T, metadataOf func(T) map[string]string, deliver func(context.Context) error) (err error) {
	if t.Deliver == nil {
		return deliver(ctx)
	}
	metadata := make([]map[string]string, len(items))
	for i, item := range items {
		metadata[i] = metadataOf(item)
	}
	ctx, end := t.Deliver(ctx, view, metadata)
	defer func() { end(err) }()
	defer failure.Recover(&err)
	return deliver(ctx)
}

func (d decoder[E]) traced(ctx context.Context, view string, entries []Entry[E], deliver func(context.Context) error) error {
	return traced(ctx, d.tracer, view, entries, func(e Entry[E]) map[string]string { return e.Metadata }, deliver)
}

func encodeMetadata(metadata map[string]string) (envelope.JSON, error) {
	if len(metadata) == 0 {
		return "", nil
	}
	for name, value := range metadata {
		if name == "" || !utf8.ValidString(name) || !utf8.ValidString(value) {
			return "", fmt.Errorf("%w: the metadata has an empty name or invalid UTF-8", ErrInvalid)
		}
	}
	encoded, _ := json.Marshal(metadata) // It cannot fail for strings.
	if len(encoded) > maxMetadataBytes {
		return "", limit{what: "metadata", bytes: maxMetadataBytes}.tooLarge()
	}
	return envelope.JSON(encoded), nil
}

func decodeMetadata(stored envelope.JSON) map[string]string {
	if stored == "" {
		return nil
	}
	var metadata map[string]string
	_ = json.Unmarshal([]byte(stored), &metadata) // A value of another type must not block a view.
	return metadata
}
