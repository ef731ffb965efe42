package paging_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox/internal/paging"
)

// pageOf pages rows whose IDs are letters.
func pageOf(rows string, q paging.Query) (page, next string, err error) {
	readAll := func() ([]string, error) { return strings.Split(rows, ""), nil }
	letters, next, err := paging.OfAll(q, readAll, func(id string) string { return id })
	return strings.Join(letters, ""), next, err
}

// The cursors of these tests are between the small and the capital letters.
const atFirst = "abcdefgHIJKLMN"

func secondPage(t *testing.T, newestFirst bool, rows string) (string, error) {
	t.Helper()

	_, cursor, err := pageOf(atFirst, paging.Query{Size: 7, NewestFirst: newestFirst})
	assert.Must(t, err)

	page, _, err := pageOf(rows, paging.Query{Size: 100, NewestFirst: newestFirst, Cursor: cursor})
	return page, err
}

func TestPagesOfRows_WithoutNumbers(t *testing.T) {
	for name, c := range map[string]struct{ rows, newer, older string }{
		"unchanged":                        {atFirst, "HIJKLMN", "gfedcba"},
		"expired up to the cursor":         {"HIJKLMN", "HIJKLMN", ""},
		"expired beyond the neighbours":    {"MN", "MN", ""},
		"expired and written again":        {"MNgHa", "MNgHa", ""},
		"one older neighbour is left":      {"abcdLMN", "LMN", "dcba"},
		"one newer neighbour is left":      {"abcKLMN", "KLMN", "cba"},
		"written again without the newest": {"abcdefIJKLMgH", "IJKLMgH", "fedcba"},
		"the end is gone":                  {"ab", "", "ba"},
		"deleted":                          {"", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, assert.Value(secondPage(t, false, c.rows)), c.newer)
			assert.Equal(t, assert.Value(secondPage(t, true, c.rows)), c.older)
		})
	}
}

func TestACursorInAGapFails(t *testing.T) {
	_, err := secondPage(t, false, "abcLMN")

	assert.ErrorContains(t, err, "start again")
	assert.Equal(t, failure.IsBadInput(err), true)
}
