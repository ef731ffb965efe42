package codec_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

type (
	// cached is not read back equal, and has binary text that it does not store.
	cached struct {
		text   string
		hash   string
		shared *registry
		self   *cached
	}
	registry struct{ binary map[string]bool }

	// suit panics for a string that is not one of its values.
	suit string

	// serial is a key that is written as a number, and read from either form.
	serial int
)

var theRegistry = &registry{map[string]bool{"\xff": true}}

func (c cached) MarshalJSON() ([]byte, error) { return json.Marshal(c.text) }
func (c *cached) UnmarshalJSON(text []byte) error {
	c.shared, c.self = theRegistry, c
	return json.Unmarshal(text, &c.text)
}

func (s suit) MarshalJSON() ([]byte, error) {
	if s != "hearts" {
		panic("no suit")
	}
	return json.Marshal(string(s))
}

func (s *suit) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*string)(s)) }

func (s *serial) UnmarshalText(text []byte) error {
	n, err := strconv.Atoi(strings.TrimPrefix(string(text), "#"))
	*s = serial(n)
	return err
}

// A U+FFFD makes the codec search the value. It must not take other differences for a replacement.
func TestLosslessEncoding_AGenuineReplacementIsValid(t *testing.T) {
	t.Parallel()
	withCache := &cached{text: "\ufffd\\ufffd", hash: "\xff", shared: theRegistry}
	withCache.self = withCache
	type state struct {
		Note    string
		Now     time.Time
		Any     any
		Cached  *cached
		Skipped string `json:"-"`
		Recent  *fold.Recent[string, any]
		*Colors
	}

	assert.NoError(t, encodes(state{Note: "\ufffd\\ufffd", Now: time.Now(), Any: 1, Cached: withCache, Skipped: "\xff"}))
}

func TestLosslessEncoding_InvalidTextIsFoundBesideAGenuineReplacement(t *testing.T) {
	t.Parallel()
	type quoted struct {
		Text string `json:",string"`
	}
	tests := map[string]error{
		"a key":                    encodes(map[string]int{"Zoë"[:3]: 100, "Zo\ufffd": 5}),
		"an ID":                    encodes(fold.Recent[string, int]{}.Add("caf\ufffd", 1, 9).Add("caf\xe9", 2, 9)),
		"a quoted string":          encodes([]quoted{{"\ufffd"}, {"\xff"}}),
		"a marshaler":              encodes(&guarded{entries: []string{"\ufffd", "\xff"}}),
		"a marshaler with a cache": encodes(cached{text: "\ufffd\xff", hash: "a"}),
		"a marshaler in an any":    encodes([]any{"\ufffd", nullable{"\xff"}}),
		"raw JSON in an any":       encodes([]any{"\ufffd", json.RawMessage("\"\xff\"")}),
		"a string quoted by hand":  encodes(byHand("\ufffd\xff")),
		"a key that is JSON":       encodes(map[compound]int{{"\ufffd", "\xff"}: 1}),
		"a marshaler in a map":     encodes(map[string]nullable{"\ufffd": {"\xff"}}),
		"a recursive type":         encodes(tree{Parent: &tree{ByName: map[string]tree{"\ufffd": {}, "\xff": {}}}}),
	}
	for name, err := range tests {
		if err == nil || !strings.Contains(err.Error(), "text in it is not UTF-8") {
			t.Errorf("%s: got %v, want an error about UTF-8", name, err)
		}
	}
}

func TestLosslessEncoding_DoubtfulTypesKeepTheValuesThatAreReadBack(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T){
		"an embedded AppendText":           brings(map[address]address{{netip.IPv6Loopback()}: {netip.IPv6Loopback()}}),
		"an AppendText that keeps a value": brings(shouted("A")),
		"an AppendText that is not called": brings(map[string]buffered{"a": {"b"}}),
		"a string with few values":         brings(suit("hearts")),
		"a key that only reads itself":     brings(map[serial]int{7: 1}),
		"a number that is embedded alone": brings(struct {
			json.Number
			cache int `json:"-"`
		}{Number: "1.5"}),
	}
	for name, test := range tests {
		t.Run(name, test)
	}
}

func TestLosslessEncoding_AKeyThatIsReadInAnotherWayIsRefused(t *testing.T) {
	t.Parallel()
	for _, err := range []error{encodes(map[color]int{3: 1}), encodes(map[written]int{3: 1})} {
		if err == nil || !strings.Contains(err.Error(), "would not be read back") {
			t.Errorf("got %v, want the key refused", err)
		}
	}

	type afterAny struct {
		Any  any
		Keys map[written]int
	}

	// What an any holds is read as plain JSON, so its keys need no UnmarshalText.
	assert.NoError(t, encodes([]any{map[written]int{3: 1}, "\ufffd\\ufffd"}))
	if encodes(afterAny{1, map[written]int{3: 1}}) == nil {
		t.Error("got no error for a key that follows an any")
	}
}

// wrapping wraps the errors of its map.
type wrapping map[string]int

var errWrapping = errors.New("wrapping")

func (w *wrapping) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, (*map[string]int)(w)); err != nil {
		return fmt.Errorf("%w: %w", errWrapping, err)
	}
	return nil
}

func TestAMismatchNamesOnlyFields(t *testing.T) {
	t.Parallel()
	type account struct {
		Cents int8 `json:"cents"`
	}
	type state struct {
		Accounts map[string]map[string][]account
		Phones   map[int16]bool
		Recent   fold.Recent[int, map[string]account]
		Wrapping wrapping
	}
	tests := []struct{ stored, want string }{
		{`{"Accounts":{"ann@secret.org":{"secret/2":[{"cents":"secret"}]}}}`, "Accounts.cents of type int8"},
		{`{"Accounts":{"secret":{"":[{"cents":5551234}]}}}`, "Accounts.cents of type int8"},
		{`{"Accounts":{"secret":[]}}`, "Accounts of type map"},
		{`{"Phones":{"5551234":true}}`, "Phones of type int16"},
		{`{"Recent":{"ids":[1],"outputs":[{"secret":{"cents":true}}]}}`, "outputs.cents of type int8"},
		{`{"Wrapping":{"secret":true}}`, "wrapping: json: cannot unmarshal bool into Go value of type int"},
	}
	for _, c := range []codec.Codec[state, []byte]{codec.JSON[state](), codec.JSONVariant(state{})} {
		for _, tt := range tests {
			_, err := c.Decode([]byte(tt.stored))
			_, isMismatch := errors.AsType[*json.UnmarshalTypeError](err)
			text := fmt.Sprint(err)
			if !isMismatch || !strings.Contains(text, tt.want) || strings.Contains(text, "secret") || strings.Contains(text, "555") {
				t.Errorf("%s: got %v, want an error with %q and no data", tt.stored, err, tt.want)
			}
		}
	}

	_, err := codec.JSON[wrapping]().Decode([]byte(`{"secret":true}`))
	if !errors.Is(err, errWrapping) {
		t.Errorf("got %v, want it to wrap the type's own error", err)
	}
}

type (
	// latin1 makes invalid text out of valid text.
	latin1 string
	// unreadable cannot read what it writes.
	unreadable struct{ text string }
	// loose is read back with other types than it had.
	loose struct{ held any }
	// peer has the methods of its address, which is read back in the form with 16 bytes.
	peer struct{ net.IP }
)

func (l latin1) MarshalJSON() ([]byte, error) {
	return json.Marshal(strings.ReplaceAll(string(l), "ë", "\xeb"))
}

func (l *latin1) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*string)(l)) }

func (u unreadable) MarshalJSON() ([]byte, error) { return json.Marshal(u.text) }
func (u *unreadable) UnmarshalJSON([]byte) error  { return errors.ErrUnsupported }

func (l loose) MarshalJSON() ([]byte, error)     { return json.Marshal(l.held) }
func (l *loose) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &l.held) }

func TestLosslessEncoding_OnlyInvalidTextCountsAgainstALossyMarshaler(t *testing.T) {
	t.Parallel()
	const valid = "\ufffd\\ufffd"
	assert.NoError(t, encodes(unreadable{"\ufffd"}))
	assert.NoError(t, encodes(loose{entry{valid}}))
	assert.NoError(t, encodes(peer{net.IP{10, 0, 0, 1}}))

	refusals := []error{encodes(unreadable{"\xff"}), encodes(loose{entry{valid + "\xff"}})}
	if !jsonvalue.V2 { // Otherwise neither the JSON nor the value shows what the method has done.
		refusals = append(refusals, encodes(latin1("Zoë")))
	}
	for i, err := range refusals {
		if err == nil || !strings.Contains(err.Error(), "not UTF-8") {
			t.Errorf("%d: got %v, want an error about UTF-8", i, err)
		}
	}
}
