package jsonvalue_test

import (
	"encoding/json"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

type (
	// quota counts as zero if it is negative.
	quota int
	// rank cannot write its zero value.
	rank int
	// twoFaced must be written by MarshalText, as it is where it has no address.
	twoFaced struct{ rank }
	// Left and Right cancel each other's methods if both are embedded.
	Left  struct{ L int }
	Right struct{ R int }
)

func (q *quota) IsZero() bool { return *q < 0 }

func (r rank) MarshalText() ([]byte, error)     { return []byte{"abc"[r-1]}, nil }
func (r *rank) UnmarshalText(text []byte) error { *r = rank(text[0]-'a') + 1; return nil }

func (*twoFaced) MarshalJSON() ([]byte, error) { panic("encoding/json has no address for it") }

func (Left) MarshalJSON() ([]byte, error)  { panic("encoding/json writes its fields") }
func (Right) MarshalJSON() ([]byte, error) { panic("encoding/json writes its fields") }

func TestOmissionAndPreservedAgreeWithTheEncoding(t *testing.T) {
	t.Parallel()
	values := []any{
		0, 1, "", "a", false, 0.0, []int(nil), []int{}, []int{0}, map[int]int{}, [0]int{}, [1]int{}, inner{}, inner{1},
		new(0), quota(-1), quota(0), (*quota)(nil), new(quota(-1)), new(quota(0)), struct{ Q quota }{-1},
		time.Time{}, new(time.Time), time.Time{}.In(time.FixedZone("CET", 3600)),
	}
	for _, tag := range []reflect.StructTag{``, `json:",omitzero"`, `json:",omitempty"`, `json:"f,omitempty,omitzero"`} {
		for _, value := range values {
			typ := reflect.StructOf([]reflect.StructField{{Name: "F", Type: reflect.TypeOf(value), Tag: tag}})
			original, decoded := reflect.New(typ), reflect.New(typ)
			original.Elem().Field(0).Set(reflect.ValueOf(value))
			text, err := json.Marshal(original.Interface())
			assert.Must(t, err)
			assert.Must(t, json.Unmarshal(text, decoded.Interface()))

			omits := jsonvalue.Omission(typ.Field(0))
			if got := omits != nil && omits(reflect.ValueOf(value)); got != (string(text) == "{}") {
				t.Errorf("%#v with %s: got omitted %v, but it is written as %s", value, tag, got, text)
			}

			want := reflect.DeepEqual(decoded.Interface(), original.Interface())
			if got := isPreserved(original.Elem().Interface()); got != want {
				t.Errorf("%#v with %s: got preserved %v, want %v", value, tag, got, want)
			}
		}
	}
}

func isPreserved(value any) bool { return jsonvalue.Preserved(reflect.TypeOf(value))(value) }

func TestPreservedCallsOnlyTheMethodsThatTheEncodingCalls(t *testing.T) {
	t.Parallel()
	type (
		score struct {
			Rank   rank
			Points [1]float64
		}
		player struct {
			Rank  rank  `json:",omitempty"`
			Score score `json:",omitzero"`
		}
		both struct {
			Left
			Right
		}
	)
	tests := map[string]struct {
		value any
		want  bool
	}{
		"omitted":                {player{}, true},
		"written":                {player{1, score{Rank: 2}}, true},
		"omitted with a sign":    {player{Score: score{Points: [1]float64{math.Copysign(0, -1)}}}, false},
		"without an address":     {map[int][1]twoFaced{1: {{1}}}, false},
		"with cancelled methods": {both{}, true},
	}
	for name, tt := range tests {
		if got := isPreserved(tt.value); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
