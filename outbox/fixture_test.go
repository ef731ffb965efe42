package outbox_test

import (
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestReleaseD5a755d6(t *testing.T) {
	t.Parallel()
	dump, err := os.ReadFile("testdata/d5a755d6.json")
	assert.Must(t, err)

	var items map[string]struct {
		Body    string
		Pending bool
		Rows    []Entry
	}
	assert.Must(t, json.Unmarshal(dump, &items))

	outboxtest.ResumeD5a755d6(t, func(t *testing.T) outbox.Table[Receipt] {
		restored := newTable()
		for key, item := range items {
			assert.Must(t, assert.Err(restored.Swap(t.Context(), key, "", []byte(item.Body), item.Pending)))
			assert.Must(t, errors.Join(restored.Insert(t.Context(), key, item.Rows)...))
		}
		return restored
	})
}

func TestTheSecondFormatOpens(t *testing.T) {
	t.Parallel()
	restored := newTable()
	for key, body := range outboxtest.Format2Bodies() {
		assert.Value(restored.Swap(t.Context(), key, "", []byte(body), false))
	}
	outboxtest.ResumeFormat2(t, restored)
}

// A process of an earlier release must read today's records, and recognize their rejections, during a rolling deployment.
// The digest of a commit differs with each call, so only its place and form are compared.
func TestTheSecondFormatIsStillWritten(t *testing.T) {
	t.Parallel()
	table := newTable()
	outboxtest.WriteFormat2(t, table)

	commits, digest := regexp.MustCompile(`"commits":"[^"]*"`), regexp.MustCompile(`\\n[\w-]{11}`)
	masked := func(body string) string {
		return commits.ReplaceAllStringFunc(body, func(list string) string { return digest.ReplaceAllString(list, "<digest>") })
	}

	want := outboxtest.Format2Bodies()
	assert.Equal(t, len(table.records), len(want))
	for key, body := range want {
		assert.Equal(t, masked(string(table.records[key])), masked(body))
	}
}
