package fold_test

import (
	"bytes"
	"encoding/gob"
	"encoding/xml"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

type visits = fold.Recent[string, int]

type article struct {
	Seconds int
	Recent  visits
}

// encoders has one encoder that calls MarshalText, and one that calls MarshalBinary.
var encoders = map[string]func(article) (article, error){
	"xml": func(a article) (back article, err error) {
		stored, err := xml.Marshal(a)
		if err == nil {
			err = xml.Unmarshal(stored, &back)
		}
		return back, err
	},
	"gob": func(a article) (back article, err error) {
		var stored bytes.Buffer
		err = gob.NewEncoder(&stored).Encode(a)
		if err == nil {
			err = gob.NewDecoder(&stored).Decode(&back)
		}
		return back, err
	},
}

func TestRecentSurvivesOtherEncoders(t *testing.T) {
	t.Parallel()
	id := rapid.OneOf(rapid.String(), rapid.StringOf(rapid.RuneFrom([]rune("<&\"\\ \r\n\x00\ufffd\ufffe\uffff"))))

	for name, storeAndRead := range encoders {
		t.Run(name, rapid.MakeCheck(func(t *rapid.T) {
			want := article{Seconds: 5}
			for n, id := range rapid.SliceOf(id).Draw(t, "ids") {
				want.Recent = want.Recent.Add(id, n, 10)
			}

			got, err := storeAndRead(want)
			assert.Must(t, err)
			assert.DeepEqual(t, got, want)
		}))
	}
}

func TestRecentRefusesToEncodeAnIDThatWouldChange(t *testing.T) {
	t.Parallel()
	for name, storeAndRead := range encoders {
		t.Run(name, func(t *testing.T) {
			_, err := storeAndRead(article{Recent: visits{}.Add("secret\xff", 1, 10)})
			assert.ErrorContains(t, err, "JSON would change an ID")
			assert.NotContains(t, fmt.Sprint(err), "secret")
		})
	}

	_, err := fold.Recent[struct{ unexported int }, int]{}.Add(struct{ unexported int }{1}, 1, 10).MarshalText()
	assert.ErrorContains(t, err, "JSON would change an ID")

	_, err = fold.Recent[int, func()]{}.Add(1, func() {}, 10).MarshalText()
	assert.ErrorContains(t, err, "unsupported type")
}

func TestRecentReadsTheXMLOfRelease022(t *testing.T) {
	t.Parallel()
	for _, stored := range []string{"<Recent></Recent>", "<Recent>\n  </Recent>"} {
		got := article{Recent: visits{}.Add("overwritten", 1, 10)}
		assert.Must(t, xml.Unmarshal([]byte("<article><Seconds>5</Seconds>"+stored+"</article>"), &got))
		assert.DeepEqual(t, got, article{Seconds: 5})
	}
}

// The values are what those libraries pass to the methods. The empty structs are those of release 0.22.
func TestRecentReadsTOMLAndMessagePack(t *testing.T) {
	t.Parallel()
	const text = `{"ids":["a"],"outputs":[1]}`
	one := visits{}.Add("a", 1, 10)

	toml := func(value any) func(*visits) error {
		return func(r *visits) error { return r.UnmarshalTOML(value) }
	}
	msgpack := func(value string) func(*visits) error {
		return func(r *visits) error { return r.UnmarshalMsgpack([]byte(value)) }
	}

	tests := []struct {
		name    string
		decode  func(*visits) error
		want    visits
		refused bool
	}{
		{name: "a string", decode: toml(text), want: one},
		{name: "an empty table", decode: toml(map[string]any{})},
		{name: "another table", decode: toml(map[string]any{"Seconds": 5}), refused: true},
		{name: "a number", decode: toml(5), refused: true},

		{name: "bin8", decode: msgpack("\xc4\x1b" + text), want: one},
		{name: "bin16", decode: msgpack("\xc5\x00\x1b" + text), want: one},
		{name: "bin32", decode: msgpack("\xc6\x00\x00\x00\x1b" + text), want: one},
		{name: "an empty map", decode: msgpack("\x80")},
		{name: "an empty array", decode: msgpack("\x90")},
		{name: "another map", decode: msgpack("\x81\xa1N\x05"), refused: true},
		{name: "a cut header", decode: msgpack("\xc6\x00"), refused: true},
		{name: "nothing", decode: msgpack(""), refused: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var got visits
			err := test.decode(&got)
			assert.Equal(t, err != nil, test.refused)
			assert.DeepEqual(t, got, test.want)
		})
	}
}
