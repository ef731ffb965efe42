package codec_test

import (
	"encoding/json"
	"math"
	"math/big"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
)

func TestJSONKeepsDigits(t *testing.T) {
	t.Parallel()
	const long int64 = 9007199254740993
	type event struct {
		Typed int64
		Extra any
	}
	for _, v := range []any{
		long, -long, int64(1 << 60), uint64(math.MaxUint64), big.NewInt(long), []int64{1, long}, event{Typed: long},
		map[string]any{"a": []any{long}}, json.RawMessage(`{"a":9007199254740993}`),
		json.Number("0.12345678901234567891"), json.Number("1e999"), json.Number("1e-999"),
	} {
		err := encodes(event{Extra: v})
		if err == nil || !strings.Contains(err.Error(), "event.Extra holds a number") || strings.Contains(err.Error(), "9007") {
			t.Errorf("%v: got %v, want an error that names the field and not the value", v, err)
		}
	}
	if err := encodes(fold.Recent[int, any]{}.Add(1, long, 9)); err == nil {
		t.Error("a long number in a deduplication window was accepted")
	}
	for _, v := range []any{
		nil, 0, -100, long - 1, int64(1e18), float32(0.1), []float64{0.1, math.MaxFloat64, 5e-324, 1 << 60},
		json.Number("1.50E+3"), []string{"9007199254740993"}, map[int64]int{long: 1},
	} {
		if err := encodes(event{long, v}); err != nil {
			t.Errorf("%v: got %v, want no error", v, err)
		}
	}
	old, err := codec.JSON[event]().Decode([]byte(`{"Extra":9007199254740993}`))
	if err != nil || encodes(old) != nil {
		t.Errorf("got %v and %v, want stored data to stay readable and writable", err, encodes(old))
	}
}
