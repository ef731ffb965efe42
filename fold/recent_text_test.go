package fold_test

import (
	"bytes"
	"encoding/gob"
	"encoding/xml"
	"fmt"
	"reflect"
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

// YAML's omitempty asks the exported fields of a struct whether they are zero.
func TestOnlyAnEmptyRecentMayBeOmitted(t *testing.T) {
	t.Parallel()
	assert.Equal(t, visits{}.Contents.IsZero(), true)
	assert.Equal(t, visits{}.Add("a", 0, 10).Contents.IsZero(), false)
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

	_, err := fold.Recent[struct{ unexported int }, int]{}.Add(struct{ unexported int }{1}, 1, 10).Contents.MarshalText()
	assert.ErrorContains(t, err, "JSON would change an ID")

	_, err = fold.Recent[int, func()]{}.Add(1, func() {}, 10).Contents.MarshalText()
	assert.ErrorContains(t, err, "unsupported type")
}

func TestRecentReadsTheXMLOfRelease022(t *testing.T) {
	t.Parallel()
	for _, stored := range []string{"<Recent></Recent>", "<Recent>\n  </Recent>"} {
		var got article
		assert.Must(t, xml.Unmarshal([]byte("<article><Seconds>5</Seconds>"+stored+"</article>"), &got))
		assert.DeepEqual(t, got, article{Seconds: 5})
	}
}

func TestAStructThatEmbedsARecentKeepsItsFields(t *testing.T) {
	t.Parallel()
	type embedding struct {
		Seconds int
		fold.Recent[string, int]
	}
	want := embedding{5, visits{}.Add("a", 1, 10)}

	var got embedding
	assert.Must(t, xml.Unmarshal(assert.Value(xml.Marshal(want)), &got))
	assert.DeepEqual(t, got, want)
}

// hasStructKeys reports whether an encoder that follows exported fields, and calls no method, meets an entry of a map whose keys
// are structs. DynamoDB's attributevalue is such an encoder, and fails there.
func hasStructKeys(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return hasStructKeys(v.Elem())
	case reflect.Map:
		return v.Len() > 0 && v.Type().Key().Kind() == reflect.Struct
	case reflect.Struct:
		for field, value := range v.Fields() {
			if (field.IsExported() || field.Anonymous) && hasStructKeys(value) {
				return true
			}
		}
	}
	return false
}

func TestAnEncoderThatIgnoresAllMethodsCannotStoreARecentAsEmpty(t *testing.T) {
	t.Parallel()
	added := article{Recent: visits{}.Add("a", 1, 1).Add("b", 2, 1)}
	decoded := assert.Value(encoders["gob"](added))

	assert.Equal(t, hasStructKeys(reflect.ValueOf(added)), true)
	assert.Equal(t, hasStructKeys(reflect.ValueOf(decoded)), true)
	assert.Equal(t, hasStructKeys(reflect.ValueOf(article{})), false)
}
