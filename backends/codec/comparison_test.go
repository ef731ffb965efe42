package codec_test

import (
	"encoding/json"
	"net"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

type (
	// email and iban are normalized when they are read.
	email string
	iban  struct{ text string }

	// runes holds its text in neither a string nor bytes.
	runes []rune
)

func (e email) MarshalText() ([]byte, error) { return []byte(e), nil }
func (e *email) UnmarshalText(text []byte) error {
	*e = email(strings.ToLower(string(text)))
	return nil
}

func (i iban) MarshalJSON() ([]byte, error) { return json.Marshal(i.text) }
func (i *iban) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, &i.text)
	i.text = strings.NewReplacer(" ", "", "-", "").Replace(strings.ToUpper(i.text))
	return err
}

func (r runes) MarshalText() ([]byte, error) { return []byte(string(r)), nil }

func TestLosslessEncoding_InvalidTextIsFoundInATypeThatNormalizesIt(t *testing.T) {
	t.Parallel()

	const invalid email = "Zo\xeb@Example.org"
	for name, err := range map[string]error{
		"a field":                encodes(struct{ To email }{invalid}),
		"a key":                  encodes(map[email]int{invalid: 1}),
		"in an any":              encodes([]any{invalid}),
		"with a genuine U+FFFD":  encodes("\ufffd" + invalid),
		"spaces and punctuation": encodes(iban{" de89-3704 \xff"}),
	} {
		t.Run(name, func(t *testing.T) { assert.ErrorContains(t, err, "not UTF-8") })
	}
}

func TestLosslessEncoding_ValidTextMayBeReadBackInAnotherForm(t *testing.T) {
	t.Parallel()

	binary := net.IP{200, 'a', 'b', 'c'}
	for name, err := range map[string]error{
		"lower case":                    encodes(email("Zoë\ufffd\\ufffd@Example.org")),
		"upper case":                    encodes(iban{" de89-3704 \ufffd"}),
		"runes beside binary data":      encodes(loose{[]any{binary, runes("caf\ufffd\\ufffd")}}),
		"text that is like binary data": encodes(loose{[]any{binary, "\ufffdABC"}}),
	} {
		t.Run(name, func(t *testing.T) { assert.NoError(t, err) })
	}
}
