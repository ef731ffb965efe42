package fold_test

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

// window is a Recent as a slice: the model.
type window []past

type past struct{ id, output int }

func (w window) find(id int) int {
	return slices.IndexFunc(w, func(p past) bool { return p.id == id })
}

func (w window) add(id, output, size int) window {
	if w.find(id) >= 0 {
		return w
	}
	w = append(slices.Clip(w), past{id, output})
	return w[max(0, len(w)-size):]
}

// ids is how many identities the tests draw from: enough for chains of several.
const ids = 3000

// check compares all that a Recent says with its model.
func check(t interface{ Fatalf(string, ...any) }, r fold.Recent[int, int], want window) {
	var held []int
	for _, p := range want {
		held = append(held, p.id)
		if got, ok := r.Find(p.id); !ok || got != p.output {
			t.Fatalf("%d: got %d, %v, want %d", p.id, got, ok, p.output)
		}
	}
	if got := r.IDs(); !slices.Equal(got, held) {
		t.Fatalf("got the identities %v, want %v", got, held)
	}
	for id := range ids {
		if _, ok := r.Find(id); ok != (want.find(id) >= 0) {
			t.Fatalf("%d is found: %v", id, ok)
		}
	}
}

// Every value that was ever made stays right, whatever was made of it.
func TestRecent(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.SampledFrom([]int{1, 2, 5, 2000}).Draw(t, "size")
		values, models := []fold.Recent[int, int]{{}}, []window{nil}
		for output := range rapid.IntRange(1, 30).Draw(t, "runs") {
			from := rapid.IntRange(0, len(values)-1).Draw(t, "from")
			r, model := values[from], models[from]
			first := rapid.IntRange(0, ids-1).Draw(t, "first")
			for id := first; id < min(ids, first+rapid.SampledFrom([]int{1, 3, 1500}).Draw(t, "many")); id++ {
				r, model = r.Add(id, output, size), model.add(id, output, size)
			}
			values, models = append(values, r), append(models, model)
		}
		for i, r := range values {
			check(t, r, models[i])
			text, err := json.Marshal(r)
			assert.Must(t, err)
			var back fold.Recent[int, int]
			if err := json.Unmarshal(text, &back); err != nil || !reflect.DeepEqual(back, r) {
				t.Fatalf("%s was read back as %v, %v", text, back.IDs(), err)
			}
		}
	})
}

func TestRecentForJSONHasWhatIsStored(t *testing.T) {
	t.Parallel()
	r := fold.Recent[int, int]{}.Add(1, 10, 5).Add(2, 20, 5)

	assert.Equal(t, string(assert.Value(json.Marshal(r.ForJSON()))), `{"ids":[1,2],"outputs":[10,20]}`)
}

func TestRecentIgnoresAnIDThatItHas(t *testing.T) {
	t.Parallel()
	var empty fold.Recent[int, int]

	got := empty.Add(1, 10, 2).Add(2, 20, 2).Add(2, 30, 2)

	check(t, got, window{{1, 10}, {2, 20}})
}

// Goroutines that go on from one value do not see each other's inputs.
func TestRecentTakesNoInputWithoutAnIDForADuplicate(t *testing.T) {
	t.Parallel()
	r := fold.Recent[string, int]{}.Add("a", 1, 10)
	_, found := r.Find("")
	assert.Equal(t, found, false)

	r = r.Add("", 2, 10).Add("", 3, 10) // A step may add an optional ID, and not look for it.
	assert.EqualSlices(t, r.IDs(), []string{"a", ""})
	assert.Panics(t, "a second input has the empty ID", func() { r.Find("") })

	_, found = fold.Recent[int, int]{}.Add(0, 1, 10).Find(0)
	assert.Equal(t, found, true)
}

func TestRecentIsShared(t *testing.T) {
	t.Parallel()
	var shared fold.Recent[int, int]
	var model window
	for id := range 100 {
		shared, model = shared.Add(id, id, 100), model.add(id, id, 100)
	}
	var all sync.WaitGroup
	for g := range 4 {
		all.Go(func() {
			r, own := shared, model
			for id := 200; id < 400; id++ {
				r, own = r.Add(id, g, 100+g), own.add(id, g, 100+g)
				if got, ok := shared.Find(id); ok {
					t.Errorf("the shared value has %d, with %d", id, got)
					return
				}
			}
			check(t, r, own)
		})
	}
	all.Wait()
	check(t, shared, model)
}

func TestRecentRefuses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, want string }{
		{`{"ids":["a"]}`, "1 ids and 0 outputs"},
		{`{"ids":["a"],"outputs":[{"Left":1,"Added":2}]}`, `unknown field "Added"`},
		{`{"ids":["a","a","b"],"outputs":[{},{},{}]}`, "the id 2 of 3 is there twice"},
		{`[]`, "cannot unmarshal array"},
	} {
		var r fold.Recent[string, struct{ Left int }]
		if err := json.Unmarshal([]byte(tt.text), &r); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.text, err, tt.want)
		}
	}
	for want, add := range map[string]func(){
		"a window of 0":       func() { fold.Recent[string, int]{}.Add("a", 1, 0) },
		"not equal to itself": func() { fold.Recent[float64, int]{}.Add(math.NaN(), 1, 1) },
	} {
		assert.Panics(t, want, add)
	}
}

// encoding/json stores an ID that is not UTF-8 with a replacement, so its retry was not found and was added again.
func TestRecentKeepsTheFirstResultOfAReplacedID(t *testing.T) {
	t.Parallel()
	var empty fold.Recent[string, int]
	const replaced = "caf\ufffd"
	tests := map[string]fold.Recent[string, int]{
		`{"ids":["caf\ufffd","caf\ufffd"],"outputs":[1,2]}`:                           empty.Add(replaced, 1, 9),
		`{"ids":["a","` + replaced + `","b","` + replaced + `"],"outputs":[1,2,3,4]}`: empty.Add("a", 1, 9).Add(replaced, 2, 9).Add("b", 3, 9),
		`{"ids":["caf\ufffd","caf\ufffd","a","caf\ufffd","b"],"outputs":[1,2,3,4,5]}`: empty.Add(replaced, 1, 9).Add("a", 3, 9).Add("b", 5, 9),
	}
	for stored, want := range tests {
		var got fold.Recent[string, int]
		if err := json.Unmarshal([]byte(stored), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v, want %+v", stored, got.ForJSON(), err, want.ForJSON())
		}
	}

	var compound fold.Recent[struct{ Shop, Order string }, int]
	stored := `{"ids":[{"Order":"\ufffd"},{"Order":"\ufffd"}],"outputs":[1,2]}`
	if err := json.Unmarshal([]byte(stored), &compound); err != nil || len(compound.IDs()) != 1 {
		t.Errorf("got %+v, %v, want one ID", compound.IDs(), err)
	}
}

// BenchmarkRecent is a commit of 64 inputs without the store: the record is read from JSON, the
// inputs are looked up and added, and the record is written as JSON.
func BenchmarkRecent(b *testing.B) {
	for _, size := range []int{100, 1_000, 10_000} {
		b.Run(fmt.Sprintf("window=%d", size), func(b *testing.B) {
			type record struct{ Recent fold.Recent[string, int] }
			var r record
			added := 0
			add := func(inputs int) {
				for range inputs {
					id := fmt.Sprintf("entry-%d", added)
					if _, ok := r.Recent.Find(id); !ok {
						r.Recent = r.Recent.Add(id, added, size)
					}
					added++
				}
			}
			add(size)
			stored, err := json.Marshal(r)
			b.ReportAllocs()
			for b.Loop() {
				r = record{}
				if err == nil {
					err = json.Unmarshal(stored, &r)
				}
				add(64)
				if err == nil {
					stored, err = json.Marshal(r)
				}
				assert.Must(b, err)
			}
		})
	}
}
