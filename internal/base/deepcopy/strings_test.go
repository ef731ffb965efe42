package deepcopy_test

import (
	"io"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/testenv/reused"
)

type (
	label string

	// form has a string in each place that an input can hold by value.
	form struct {
		ID     string
		Label  label
		Pair   [2]string
		Tags   []string
		Lines  []struct{ Item string }
		Query  map[string][]string
		Held   any
		Nested any
		author string
	}
)

func formOf(text func() string) form {
	return form{
		ID: text(), Label: label(text()), Pair: [2]string{text(), text()}, Tags: []string{text()},
		Lines: []struct{ Item string }{{text()}}, Query: map[string][]string{text(): {text()}},
		Held: text(), Nested: map[string]any{text(): []any{text()}}, author: text(),
	}
}

func addressOfText(text string) uintptr { return reflect.ValueOf(text).Pointer() }

func TestASubmittedInputOutlivesItsStrings(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"ann", strings.Repeat("ann", 1000)} {
		var request reused.Request
		original := formOf(func() string { return request.String(text) })
		tag := addressOfText(original.Tags[0])

		copied := original
		new(deepcopy.Submitted).Detach(&copied)
		request.End()

		assert.DeepEqual(t, copied, formOf(func() string { return text }))
		assert.Equal(t, addressOfText(original.Tags[0]), tag) // The caller's slice has not been written.
	}
}

func TestSubmittedInputsShareTheCopyOfALongString(t *testing.T) {
	t.Parallel()
	letter := strings.Repeat("x", 1000)
	first, second, beginning := letter, letter, letter[:500]

	var submitted deepcopy.Submitted
	for _, input := range []*string{&first, &second, &beginning} {
		submitted.Detach(input)
	}

	assert.Equal(t, addressOfText(first) == addressOfText(letter), false)
	assert.Equal(t, addressOfText(second), addressOfText(first))
	assert.Equal(t, beginning, letter[:500])
}

func TestALargeTableOfASubmittedInputKeepsItsStrings(t *testing.T) {
	t.Parallel()
	for length, keeps := range map[int]bool{1024: false, 1025: true} {
		names := slices.Repeat([]string{"name"}, length)

		copied := names
		new(deepcopy.Submitted).Detach(&copied)

		assert.Equal(t, &copied[0] == &names[0], false)
		assert.Equal(t, addressOfText(copied[0]) == addressOfText(names[0]), keeps)
	}
}

func TestASubmittedInputStaysEqualToItsOriginal(t *testing.T) {
	t.Parallel()
	for _, original := range []any{time.Now(), netip.MustParseAddr("fe80::1%eth0"), io.EOF, &form{ID: "a"}, label("a"), nil} {
		copied := original
		new(deepcopy.Submitted).Detach(&copied)

		assert.Equal(t, copied, original)
	}
}
