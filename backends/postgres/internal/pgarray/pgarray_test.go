package pgarray_test

import (
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends/postgres/internal/pgarray"
	"github.com/goferry/goferry/internal/assert"
)

func wantSameEncoding[T pgarray.Element](t *testing.T, oid uint32, values []T) {
	t.Helper()
	types := pgtype.NewMap()

	for _, slice := range [][]T{nil, {}, values} {
		for _, format := range []int16{pgtype.BinaryFormatCode, pgtype.TextFormatCode} {
			want := assert.Value(types.Encode(oid, format, slice, []byte{}))
			got := assert.Value(types.Encode(oid, format, pgarray.Array[T](slice), []byte{}))

			if !reflect.DeepEqual(got, want) {
				t.Errorf("%#v in format %d: got %q, want %q", slice, format, got, want)
			}
		}
	}
}

func TestAnArrayIsEncodedLikeItsSlice(t *testing.T) {
	wantSameEncoding(t, pgtype.TextArrayOID, []string{"", "NULL", `a "b", \c`, "ü"})
	wantSameEncoding(t, pgtype.Int8ArrayOID, []int64{0, -1, 1 << 62})
	wantSameEncoding(t, pgtype.ByteaArrayOID, [][]byte{nil, {}, {0, 255}})
}

func TestTheElementsOfAnArrayAllocateNothing(t *testing.T) {
	types := pgtype.NewMap()
	buffer := make([]byte, 0, 1<<16)

	allocations := func(elements int) float64 {
		keys := make(pgarray.Array[string], elements)
		for i := range keys {
			keys[i] = "key"
		}
		return testing.AllocsPerRun(10, func() {
			assert.Value(types.Encode(pgtype.TextArrayOID, pgtype.BinaryFormatCode, keys, buffer))
		})
	}
	assert.Equal(t, allocations(1000), allocations(1))
}
