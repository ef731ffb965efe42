package codec_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// These types compile with every release of Go, but Go 1.27 calls more of their methods.
type (
	price struct {
		json.Number
		Currency string
	}
	// host has a text of its own, and the AppendText of its address.
	host struct{ netip.Addr }
	// address has only the methods of its address.
	address struct{ netip.Addr }
	// point, shouted and buffered have an AppendText that is not meant for JSON.
	point    struct{ X, Y int }
	shouted  string
	buffered struct{ Text string }
)

func (h host) MarshalText() ([]byte, error) { return []byte("ip:" + h.String()), nil }
func (h *host) UnmarshalText(text []byte) error {
	_, addr, _ := strings.Cut(string(text), "ip:")
	return h.Addr.UnmarshalText([]byte(addr))
}

func (p point) AppendText(b []byte) ([]byte, error) { return fmt.Append(b, p.X, p.Y), nil }
func (s shouted) AppendText(b []byte) ([]byte, error) {
	return append(b, strings.ToUpper(string(s))...), nil
}
func (f *buffered) AppendText(b []byte) ([]byte, error) { return append(b, f.Text...), nil }

func TestLosslessEncoding_JSONCodecTakesOnV1(t *testing.T) {
	t.Parallel()
	if jsonvalue.V2 {
		t.Skip("this encoding/json would lose these values")
	}
	tests := map[string]func(*testing.T){
		"an embedded number":       brings(price{"1.5", "EUR"}),
		"a text beside AppendText": brings(map[host]host{{netip.IPv6Loopback()}: {netip.IPv6Loopback()}}),
		"AppendText of a struct":   brings(point{1, 2}),
		"AppendText of a string":   brings(shouted("a")),
	}
	for name, test := range tests {
		t.Run(name, test)
	}
}

// everything has the types that stored values commonly have.
type everything struct {
	base
	*Public
	Texts  []string
	Bytes  []byte
	Array  [2]byte
	Ints   map[int64]uint64
	Floats []float64
	Small  []float32
	Quoted int64       `json:"quoted,string"`
	Phrase string      `json:"a-phrase,string"`
	Amount json.Number `json:"größe,string"`
	//lint:ignore SA5008 Both releases of Go must ignore the misplaced option.
	Nested   number        `json:",string"`
	Omitted  []int         `json:",omitempty"`
	Never    time.Time     `json:",omitzero"`
	Timeout  time.Duration `json:"$timeout"`
	Nil      map[string]int
	Empty    []int
	Times    map[time.Time]time.Time
	Big      *big.Int
	Raw      json.RawMessage
	Any      any
	Keys     map[string]label
	Compound map[compound]set
	Address  address
	Recent   fold.Recent[string, entry]
}

func sampleOfEverything() everything {
	when := time.Date(2026, 1, 2, 3, 4, 5, 600, time.UTC)
	return everything{
		base:     base{"a"},
		Public:   &Public{"b"},
		Texts:    []string{"", "Zoë 😀", "\ufffd", `\ufffd`, "<&>\u2028\u2029", "\x00\b\f\n\r\t\x7f\"\\/"},
		Bytes:    []byte("\xff\x00"),
		Array:    [2]byte{1, 2},
		Ints:     map[int64]uint64{math.MinInt64: math.MaxUint64, 9: 0, 10: 1},
		Floats:   []float64{0.1, 1e-7, 1e20, 1e21, math.MaxFloat64, math.SmallestNonzeroFloat64, math.Copysign(0, -1)},
		Small:    []float32{0.1, 1e-7, math.MaxFloat32},
		Quoted:   1<<53 + 1,
		Phrase:   `"<a>"`,
		Amount:   "1.50",
		Nested:   number{1.5},
		Timeout:  time.Second,
		Empty:    []int{},
		Times:    map[time.Time]time.Time{when: {}},
		Big:      new(big.Int).Lsh(big.NewInt(1), 100),
		Raw:      json.RawMessage(`{"b":"\ufffd","a":1.0}`),
		Any:      map[string]any{"b": []any{1.5, nil, true}, "a": "c"},
		Keys:     map[string]label{"😀": {"<"}, "\ufffd": {"\ufffd"}, "Z": {}, "a": {}},
		Compound: map[compound]set{{"a", "<"}: {"c": true}},
		Address:  address{netip.IPv6Loopback()},
		Recent:   fold.Recent[string, entry]{}.Add("\ufffd", entry{"a"}, 9).Add("b", entry{"c"}, 9),
	}
}

var rewrite = flag.Bool("rewrite", false, "rewrite the file in testdata that this release of Go has written")

// Builds of both releases can share a store. They must also write the same bytes, because services compare some.
func TestJSONOfBothReleases(t *testing.T) {
	t.Parallel()
	c := codec.JSON[everything]()
	written, err := c.Encode(sampleOfEverything())
	assert.Must(t, err)

	files := map[bool]string{false: "testdata/go1.26.json", true: "testdata/go1.27.json"}
	if *rewrite {
		assert.Must(t, os.WriteFile(files[jsonvalue.V2], written, 0o644))
	}

	for _, file := range files {
		stored, err := os.ReadFile(file)
		assert.Must(t, err)
		if string(stored) != string(written) {
			t.Errorf("%s: got %s, want %s", file, written, stored)
		}
		if back, err := c.Decode(stored); err != nil || !reflect.DeepEqual(back, sampleOfEverything()) {
			t.Errorf("%s: got %+v, %v", file, back, err)
		}
	}
}

// taggedValue returns a struct with the fields A and B, which have these tags and are not zero. Its type is made at run
// time, because linters reject unusual tags.
func taggedValue(a, b reflect.StructTag) any {
	v := reflect.New(reflect.StructOf([]reflect.StructField{
		{Name: "A", Type: reflect.TypeFor[Public](), Tag: a},
		{Name: "B", Type: reflect.TypeFor[string](), Tag: b},
	})).Elem()
	v.Field(0).Set(reflect.ValueOf(Public{"a"}))
	v.Field(1).SetString("b")
	return v.Interface()
}

// The releases take different names from unusual tags. A type is refused if and only if this one would lose a field.
func TestLosslessEncoding_TagsAreReadAsEncodingJSONDoes(t *testing.T) {
	t.Parallel()
	tags := []string{"", "A", "B", "Note", "price_€", "€", "a b", "-,", "A'x", "B'x", "'A'", `A\`, "1'", "½", ",embed", ",inline",
		",omitempty,embed", "A,embed", "€,embed", "',embed"}
	for _, a := range tags {
		for _, b := range tags {
			v := taggedValue(reflect.StructTag(fmt.Sprintf("json:%q", a)), reflect.StructTag(fmt.Sprintf("json:%q", b)))
			text, err := json.Marshal(v)
			back := reflect.New(reflect.TypeOf(v))
			roundTrips := errors.Join(err, json.Unmarshal(text, back.Interface())) == nil && back.Elem().Interface() == v

			if got := refused(func() { codec.JSONVariant(v) }); roundTrips == strings.Contains(got, "are both") {
				t.Errorf("tags %q and %q, which give %s: got panic %q", a, b, text, got)
			}
		}
	}
}
