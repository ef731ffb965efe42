package assert_test

import (
	"fmt"
	"io"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

type report struct{ text string }

func (*report) Helper()                             {}
func (r *report) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) }
func (r *report) Fatalf(format string, args ...any) { r.Errorf("fatal: "+format, args...) }

// A check that cannot fail would disable every test that uses it.
func TestChecksFail(t *testing.T) {
	t.Parallel()
	for want, check := range map[string]func(assert.T){
		"fatal: got error EOF, want none":    func(t assert.T) { assert.Must(t, io.EOF) },
		"got error EOF, want none":           func(t assert.T) { assert.NoError(t, io.EOF) },
		"got error <nil>, want EOF":          func(t assert.T) { assert.ErrorIs(t, nil, io.EOF) },
		"got 1, want 2":                      func(t assert.T) { assert.Equal(t, 1, 2) },
		`got ["a b"], want ["a" "b"]`:        func(t assert.T) { assert.EqualSlices(t, []string{"a b"}, []string{"a", "b"}) },
		`got panic <nil>, want one with "n"`: func(t assert.T) { assert.Panics(t, "n", func() {}) },
		`got panic "a", want one with "b"`:   func(t assert.T) { assert.Panics(t, "b", func() { panic("a") }) },

		"fatal: got error <nil>, want EOF":     func(t assert.T) { assert.MustErrorIs(t, nil, io.EOF) },
		`got error <nil>, want one with "nil"`: func(t assert.T) { assert.ErrorContains(t, nil, "nil") },
		`got error EOF, want one with "a"`:     func(t assert.T) { assert.ErrorContains(t, io.EOF, "a") },
		"got [], want []":                      func(t assert.T) { assert.DeepEqual(t, nil, []int{}) },
		"want \"c\" in:\nab":                   func(t assert.T) { assert.Contains(t, "ab", "b", "c") },
		"want no \"b\" in:\nab":                func(t assert.T) { assert.NotContains(t, "ab", "b") },
		"want a match of ^b in:\nab":           func(t assert.T) { assert.Matches(t, "ab", "^a", "^b") },
	} {
		var r report
		if check(&r); r.text != want {
			t.Errorf("got the report %q, want %q", r.text, want)
		}
	}
}

func TestHelpersWithoutATestPanic(t *testing.T) {
	t.Parallel()

	assert.Equal(t, assert.Value(1, nil), 1)
	assert.Panics(t, "EOF", func() { assert.Value(1, io.EOF) })
	assert.Panics(t, "EOF", func() { assert.PanicOn(io.EOF) })
}
