package durable_test

import (
	"errors"
	"iter"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// opaque has no default codec, because JSON would drop its field.
type opaque struct{ text string }

func opaqueCodec(prefix string) codec.Codec[opaque, []byte] {
	return codec.Codec[opaque, []byte]{
		Encode: func(o opaque) ([]byte, error) { return []byte(prefix + o.text), nil },
		Decode: func(b []byte) (opaque, error) { return opaque{strings.TrimPrefix(string(b), prefix)}, nil },
	}
}

func TestDeprecatedStoreCodecs(t *testing.T) {
	t.Parallel()
	ctx, engine, key := t.Context(), newMaps(), point{1, 2}
	bare := durable.NewDeferred[point](engine, func(o opaque) opaque { return o })
	store := bare.WithKeys(pointText).WithBodies(opaqueCodec("body ")).WithViews(opaqueCodec("view "))
	next := backends.Record[opaque]{Body: opaque{"a"}, Behind: true}
	record, err := store.Commit(ctx, key, backends.Record[opaque]{}, next)
	assert.Must(t, errors.Join(err, store.Project(ctx, key, record)))
	if body, view := engine.records["1/2"].Body, engine.views["1/2"]; string(body) != "body a" || string(view) != "view a" {
		t.Errorf("got %q and %q, want each encoded by its codec", body, view)
	}
	if _, err := store.Read(ctx, point{11, 2}); !errors.Is(err, backends.ErrInvalid) {
		t.Errorf("a key that collides with another: got %v, want ErrInvalid", err)
	}
	if _, err := bare.Read(ctx, key); !errors.Is(err, backends.ErrInvalid) || !strings.Contains(err.Error(), "codec") {
		t.Errorf("without a key codec: got %v, want ErrInvalid that asks for one", err)
	}
	if _, err := bare.WithKeys(pointText).Read(ctx, key); !errors.Is(err, backends.ErrUndecodable) {
		t.Errorf("read without a body codec: got %v, want ErrUndecodable", err)
	}
	if _, err := bare.WithKeys(pointText).Commit(ctx, point{}, backends.Record[opaque]{}, next); !errors.Is(err, backends.ErrInvalid) {
		t.Errorf("commit without a body codec: got %v, want ErrInvalid", err)
	}
}

func TestDeprecatedRowStoreCodecs(t *testing.T) {
	t.Parallel()
	ctx, engine, key := t.Context(), newMaps(), point{1, 2}
	id := func(o opaque) point { return point{X: len(o.text)} }
	of := func(o opaque) iter.Seq2[point, opaque] {
		return func(yield func(point, opaque) bool) { yield(id(o), o) }
	}
	store := durable.NewRowsDeferred[point](engine, of, id).
		WithKeys(pointText).WithIDs(pointText).WithBodies(opaqueCodec("body ")).WithRows(opaqueCodec("row "))
	record, err := store.Commit(ctx, key, backends.Record[opaque]{}, backends.Record[opaque]{Body: opaque{"a"}, Behind: true})
	assert.Must(t, err)
	if left, err := store.ProjectRows(ctx, key, record); err != nil || len(left) > 0 {
		t.Fatal(left, err)
	}
	body, rows := engine.records["1/2"].Body, engine.rows["1/2"]
	if string(body) != "body a" || len(rows) != 1 || rows[0].ID != "1/0" || string(rows[0].Body) != "row a" {
		t.Errorf("got %q and %q, want each encoded by its codec", body, rows)
	}
	if errs := store.Put(ctx, key, []opaque{{"eleven long"}}); !errors.Is(errs[0], backends.ErrInvalid) {
		t.Errorf("an ID that collides with another: got %v, want ErrInvalid", errs)
	}
}
