//go:build goexperiment.jsonv2 && go1.27

package codec_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/assert"
)

type (
	// streamed has only the methods of encoding/json/v2.
	streamed struct{ text string }
	// writeOnly has only the one that writes it.
	writeOnly struct{ Text string }
	// byPointer has both, with a pointer receiver.
	byPointer struct{ Text string }
	// appended has AppendText in place of MarshalText.
	appended struct{ text string }
	// ownPrice has methods of its own, which take the place of those of json.Number.
	ownPrice struct {
		json.Number
		Currency string
	}

	catchAll struct {
		base
		Extra map[string]string `json:",embed"`
	}
	rawCatchAll struct {
		ID    string
		Extra json.RawMessage `json:",embed"`
	}
)

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, s.text) }
func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &s.text)
}

func (w writeOnly) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, w.Text) }

func (p *byPointer) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, p.Text) }
func (p *byPointer) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &p.Text)
}

func (a appended) AppendText(b []byte) ([]byte, error) { return append(b, a.text...), nil }
func (a *appended) UnmarshalText(text []byte) error    { a.text = string(text); return nil }

func (p ownPrice) MarshalJSONTo(e *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(e, []any{p.Number, p.Currency})
}

func (p *ownPrice) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &[2]any{&p.Number, &p.Currency})
}

// v2Kinds are the types that only Go 1.27 can marshal.
var v2Kinds = []kind{
	kindOf(func(t *rapid.T) streamed { return streamed{drawText(t)} }),
	kindOf(func(t *rapid.T) map[appended]appended { return map[appended]appended{{drawText(t)}: {drawText(t)}} }),
	kindOf(func(t *rapid.T) catchAll {
		key := rapid.SampledFrom([]string{"", "ID", "id", "Extra"}).Draw(t, "key") + drawText(t)
		return catchAll{base{drawText(t)}, map[string]string{key: drawText(t)}}
	}),
}

func TestLosslessEncoding_JSONCodecTakesOnV2(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T){
		"only the newer methods":          brings(streamed{"a\ufffd"}),
		"likewise in a map":               brings(map[string]streamed{"a": {"b"}}),
		"likewise with a pointer":         brings([]byPointer{{"a"}}),
		"methods beside an embedded type": brings(ownPrice{"1.5", "EUR"}),
		"a map for other names":           brings(catchAll{base{"a"}, map[string]string{"Extra": "b"}}),
		"raw JSON for other names":        brings(rawCatchAll{"a", json.RawMessage(`{"b":1}`)}),
		"an embedded field's own name": brings(struct {
			Note Public `json:",embed"`
		}{Public{"a"}}),
		"a name beside embed": brings(struct {
			Inner Public `json:"inner,embed"`
			Note  string
		}{Public{"a"}, "b"}),
		"a key in another case than a strict field": brings(struct {
			ID    string             `json:",case:strict"`
			Extra *map[string]string `json:",embed"`
		}{"a", &map[string]string{"id": "b"}}),
	}
	for name, test := range tests {
		t.Run(name, test)
	}
}

func TestLosslessEncoding_JSONCodecRefusesTypesOnV2(t *testing.T) {
	t.Parallel()
	type (
		hidden struct {
			Note  string
			Inner *Public `json:",embed"`
		}
		flattened struct {
			Inner nullable `json:",embed"`
		}
		twoMaps struct {
			catchAll
			More map[string]int `json:",embed"`
		}
		lossyMap struct {
			Extra map[string]struct{ x int } `json:",embed"`
		}
		pricePointer struct {
			*json.Number
			Currency string
		}
		skippedNumber struct {
			json.Number `json:"-"`
			Currency    string
		}
		withAppended struct {
			appended
			Name string
		}
	)
	tests := []struct {
		make func()
		want string
	}{
		{func() { codec.JSON[price]() }, "embeds json.Number, whose methods would write it and leave out codec_test.price.Currency"},
		{func() { codec.JSON[pricePointer]() }, "leave out codec_test.pricePointer.Currency"},
		{func() { codec.JSON[skippedNumber]() }, "leave out codec_test.skippedNumber.Currency"},
		{func() { codec.JSON[withAppended]() }, "leave out codec_test.withAppended.Name"},
		{func() { codec.JSON[hidden]() }, `hidden.Note and codec_test.hidden.Inner.Note are both "Note"`},
		{func() { codec.JSON[flattened]() }, ".Inner.text is unexported"},
		{func() { codec.JSON[twoMaps]() }, ".More are both embedded"},
		{func() { codec.JSON[lossyMap]() }, ".Extra.x is unexported"},
		{func() { codec.JSON[writeOnly]() }, "does not unmarshal itself"},
		{func() { codec.JSON[point]() }, "does not unmarshal itself"},
		{func() { codec.JSON[map[string]byPointer]() }, "without its methods"},
	}
	for _, tt := range tests {
		if got := refused(tt.make); !strings.Contains(got, tt.want) {
			t.Errorf("got panic %q, want one with %q", got, tt.want)
		}
	}
}

func TestLosslessEncoding_JSONCodecRefusesValuesOnV2(t *testing.T) {
	t.Parallel()
	const collides = "field Extra has a key that encoding/json would read as the field ID"
	home := host{netip.MustParseAddr("10.0.0.1")}
	tests := []struct {
		name string
		err  error
		want string
	}{
		{"a key that is a field's name", encodes(catchAll{Extra: map[string]string{"iD": "a"}}), collides},
		{"likewise in raw JSON", encodes(rawCatchAll{Extra: json.RawMessage(`{"ID":"a"}`)}), collides},
		{"likewise in an any", encodes[any](catchAll{Extra: map[string]string{"ID": "a"}}), collides},
		{"the AppendText of an embedded field", encodes([]host{home}), "a codec_test.host in it would not be read back"},
		{"likewise as a key", encodes(map[host]int{home: 1}), "a codec_test.host in it would not be read back"},
		{"an AppendText that changes a string", encodes(shouted("a")), "a codec_test.shouted in it would not be read back"},
	}
	for _, tt := range tests {
		if tt.err == nil || !strings.Contains(tt.err.Error(), tt.want) {
			t.Errorf("%s: got %v, want an error with %q", tt.name, tt.err, tt.want)
		}
	}
}

// gateway has an AppendText that works without an address, and the MarshalText of its address, which does not.
type gateway struct{ *netip.Addr }

func (gateway) AppendText(b []byte) ([]byte, error) { return append(b, "none"...), nil }
func (*gateway) UnmarshalText([]byte) error         { return nil }

func TestLosslessEncoding_AnUnusedMarshalTextMayPanicOnV2(t *testing.T) { brings(gateway{})(t) }

func TestJSONRewritesATimeInAnEmbeddedMap(t *testing.T) {
	t.Parallel()

	type dates struct {
		Name   string
		Others map[string]time.Time `json:",embed"`
	}
	stored := storedText(dates{"a", map[string]time.Time{"left": time.Time{}.In(oldBerlin)}})
	assert.Equal(t, stored, `{"Name":"a","left":"0001-01-01T00:00:00Z"}`)
}
