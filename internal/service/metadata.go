package service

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

// Tracer is goferry.Tracer.
type Tracer struct {
	Metadata func(ctx context.Context) map[string]string
	Deliver  func(ctx context.Context, view string, metadata []map[string]string) (_ context.Context, end func(error))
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

// Traced calls deliver, which hands items to view.
func Traced[T any](ctx context.Context, m *Model, view string, items []T, metadataOf func(T) map[string]string, deliver func(context.Context) error) (err error) {
	if m.tracer.Deliver == nil {
		return deliver(ctx)
	}
	metadata := make([]map[string]string, len(items))
	for i, item := range items {
		metadata[i] = metadataOf(item)
	}
	ctx, end := m.tracer.Deliver(ctx, view, metadata)
	defer func() { end(err) }()
	defer failure.Recover(&err)
	return deliver(ctx)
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

// DecodeMetadata returns nil if an entry has none.
func DecodeMetadata(stored envelope.JSON) map[string]string {
	if stored == "" {
		return nil
	}
	var metadata map[string]string
	_ = json.Unmarshal([]byte(stored), &metadata) // A value of another type must not block a view.
	return metadata
}
