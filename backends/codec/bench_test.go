package codec_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
)

type (
	order struct {
		Note     string
		Placed   time.Time
		Lines    []line
		Balances map[string]int64
	}
	line struct {
		Product, Title string
		Cents          int64
	}

	// with is an order with a further field.
	with[T any] struct {
		order
		Extra T
	}

	// nullable marshals itself, as the optional strings of many libraries do.
	nullable struct{ text string }
)

func (n nullable) MarshalJSON() ([]byte, error)     { return json.Marshal(n.text) }
func (n *nullable) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &n.text) }

// BenchmarkJSON encodes orders of 20 lines with the codec, and with encoding/json alone for comparison.
func BenchmarkJSON(b *testing.B) {
	texts := []struct{ name, title, note string }{
		{"ascii", "A box of green tea", "Leave it at the door."},
		{"cyrillic", "Коробка зелёного чая", "Оставьте у двери."},
		{"replacement", "A box of green tea", "Leave it at the caf\ufffd."},
	}
	for _, text := range texts {
		o := order{Note: strings.Repeat(text.note, 3), Placed: time.Unix(7, 0).UTC(), Balances: map[string]int64{}}
		var recent fold.Recent[string, int64]
		for i := range int64(20) {
			id := fmt.Sprint("product-", i)
			o.Lines = append(o.Lines, line{id, text.title, 100 * i})
			o.Balances[id] = i
			recent = recent.Add(id, i, 20)
		}

		benchmark(b, text.name+"/plain", o)
		benchmark(b, text.name+"/recent", with[fold.Recent[string, int64]]{o, recent})
		benchmark(b, text.name+"/marshaler", with[nullable]{o, nullable{text.note}})
		benchmark(b, text.name+"/any", with[map[string]any]{o, map[string]any{"note": text.note, "tries": 3}})
	}
}

func benchmark[T any](b *testing.B, name string, v T) {
	c := codec.JSON[T]()
	b.Run(name+"/codec", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := c.Encode(v); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run(name+"/stdlib", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := json.Marshal(&v); err != nil {
				b.Fatal(err)
			}
		}
	})
}
