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

func TestARowStoreUsesEachOfItsCodecs(t *testing.T) {
	t.Parallel()
	ctx, engine, key := t.Context(), newMaps(), point{1, 2}
	id := func(o opaque) point { return point{X: len(o.text)} }
	of := func(o opaque) iter.Seq2[point, opaque] {
		return func(yield func(point, opaque) bool) { yield(id(o), o) }
	}
	store := durable.NewRowsWith(engine, of, id, durable.RowCodecs[point, opaque, point, opaque]{
		Keys: pointText, IDs: pointText, Bodies: opaqueCodec("body "), Rows: opaqueCodec("row "),
	})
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
