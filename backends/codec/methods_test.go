package codec_test

import (
	"encoding/json"
	"regexp"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/assert"
)

type (
	// union is a tagged union. It takes a customer or a pointer to one, and is read back with the customer.
	union    struct{ variant any }
	customer struct {
		UUID [16]byte
		Hash []byte
		Name string
	}

	// pattern has methods that panic unless it is set. Its UnmarshalText therefore panics on a new value.
	pattern struct{ *regexp.Regexp }

	// optional is omitted unless it is valid, whatever it holds.
	optional[T any] struct {
		Value T
		Valid bool
	}

	// first panics if it is empty.
	first []string

	// twoFaced must be written by MarshalText, as it is where it has no address.
	twoFaced struct{ label }

	// nullable marshals itself, as the optional strings of many libraries do.
	nullable struct{ text string }

	// unwritten has fields that encoding/json skips, beside one that makes the codec search the value.
	unwritten struct {
		Name    nullable
		Pattern pattern                `json:",omitzero"`
		Nested  struct{ P [1]pattern } `json:",omitzero"`
		Held    optional[pattern]      `json:",omitzero"`
		Pointer *optional[pattern]     `json:",omitzero"`
		Suit    suit                   `json:",omitempty"`
		First   first                  `json:",omitempty"`
		Skipped pattern                `json:"-"`
		Nil     *pattern
		Any     any
		*Patterns
	}
	Patterns struct{ Inner pattern }
)

func (n nullable) MarshalJSON() ([]byte, error)     { return json.Marshal(n.text) }
func (n *nullable) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &n.text) }

func (u union) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"customer": u.variant})
}

func (u *union) UnmarshalJSON(text []byte) error {
	var tagged map[string]customer
	err := json.Unmarshal(text, &tagged)
	u.variant = tagged["customer"]
	return err
}

func (o *optional[T]) IsZero() bool { return !o.Valid }

func (f first) MarshalText() ([]byte, error)     { return []byte(f[0]), nil }
func (f *first) UnmarshalText(text []byte) error { *f = first{string(text)}; return nil }

func (*twoFaced) MarshalJSON() ([]byte, error) { panic("encoding/json has no address for it") }

func drawCustomer(t *rapid.T) customer {
	uuid := rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "uuid")
	return customer{[16]byte(uuid), []byte(drawText(t) + "\xff"), drawText(t)}
}

// fragileKinds hold binary data, or have methods that work only where encoding/json calls them.
var fragileKinds = []kind{
	kindOf(func(t *rapid.T) union { return union{drawCustomer(t)} }),
	kindOf(func(t *rapid.T) unwritten { return unwritten{Name: nullable{drawText(t)}} }),
	kindOf(func(t *rapid.T) unwritten { return unwritten{First: first{drawText(t)}, Suit: "hearts"} }),
	kindOf(func(t *rapid.T) map[int]twoFaced { return map[int]twoFaced{1: {label{drawText(t)}}} }),
}

// genuine is valid text that looks like a replacement in every release of Go.
const genuine = "caf\ufffd \\ufffd"

// The copy has another type than the original, so no field of it can be compared by its position.
func TestLosslessEncoding_OnlyTheNameDecidesForAUnion(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := drawCustomer(t)
		if err := encodes(union{&c}); (err == nil) != utf8.ValidString(c.Name) {
			t.Fatalf("%+q: got %v", c, err)
		}
	})
}

type (
	// prepared sets up its pattern before it is decoded.
	prepared struct{ Pattern pattern }
	// restored reads keys that cannot read themselves.
	restored map[written]int
)

func (p *prepared) UnmarshalJSON(text []byte) error {
	p.Pattern.Regexp = new(regexp.Regexp)
	return json.Unmarshal(text, (*struct{ Pattern pattern })(p))
}

func (r *restored) UnmarshalJSON(text []byte) error {
	var byText map[string]int
	err := json.Unmarshal(text, &byText)
	*r = restored{0: byText["w"]}
	return err
}

func TestLosslessEncoding_HealthyValuesWithMethodsAreStored(t *testing.T) {
	t.Parallel()
	type stale struct {
		Name nullable
		Text optional[string] `json:",omitzero"`
		Any  optional[any]    `json:",omitzero"`
	}
	type withCaches struct {
		Name    string
		Skipped string `json:"-"`
		shared  *registry
	}
	const damaged = "caf\xe9 \\ufffd" // It would be read back as genuine.
	ann := customer{UUID: [16]byte{0x9f, 0xff}, Hash: []byte{0xff}, Name: genuine}
	compiled := pattern{regexp.MustCompile("caf\ufffd \\\\ufffd")}

	tests := map[string]any{
		"a union with a UUID":              union{&ann},
		"a name that resembles a hash":     union{&customer{Hash: []byte(damaged), Name: genuine}},
		"a UUID that comes back as a list": loose{ann},
		"a binary string in hexadecimal":   loose{digest{"\xff", genuine}},
		"caches that the copy lacks":       union{&withCaches{genuine, damaged, &registry{map[string]bool{damaged: true}}}},
		"unset fields":                     unwritten{},
		"unset fields beside a mark":       unwritten{Name: nullable{genuine}},
		"unset fields without an address":  map[string]unwritten{"a": {Name: nullable{genuine}}},
		"unset fields in an any":           []any{unwritten{Name: nullable{genuine}}},
		"empty fields that are not nil":    unwritten{Name: nullable{genuine}, First: first{}, Pointer: &optional[pattern]{}},
		"what IsZero leaves out":           stale{nullable{genuine}, optional[string]{Value: "\xff"}, optional[any]{Value: pattern{}}},
		"a method that needs an address":   map[string]twoFaced{"a": {label{genuine}}},
		"a pattern in an any":              []any{compiled},
		"a pattern that is prepared":       prepared{compiled},
		"keys that their map reads":        restored{0: 7},
	}
	for name, value := range tests {
		t.Run(name, func(t *testing.T) {
			want, err := json.Marshal(value)
			assert.Must(t, err)

			if got, err := codec.JSONVariant(value).Encode(value); err != nil || string(got) != string(want) {
				t.Errorf("got %s, %v, want %s", got, err, want)
			}
		})
	}
}

func TestLosslessEncoding_InvalidTextIsFoundBesideItsLookalike(t *testing.T) {
	t.Parallel()
	tests := map[string]error{
		"members that become one":    encodes(set{"\xff": true, "\ufffd": true}),
		"the same bytes as a hash":   encodes(digest{"\xff", "\xff"}),
		"a value that cannot decode": encodes(map[string]pattern{"\xff": {regexp.MustCompile("\ufffd")}}),
	}
	for name, err := range tests {
		if err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}

// currency can marshal only the values that the program has.
type currency string

func (c currency) MarshalJSON() ([]byte, error) {
	if c != "EUR" {
		panic("unknown currency")
	}
	return json.Marshal(string(c))
}

func (c *currency) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*string)(c)) }

func TestJSONStoresAnEnumWhoseMethodPanicsOnOtherValues(t *testing.T) {
	t.Parallel()
	assert.NoError(t, encodes(currency("EUR")))
}
