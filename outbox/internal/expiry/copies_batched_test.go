package expiry_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/expiry"
)

// replacer is a store that rewrites records together, as SQLite does.
type replacer struct{ *store }

func (s replacer) ReplaceBodies(_ context.Context, records []rowstore.Record) error {
	var keys []string
	for _, record := range records {
		keys = append(keys, record.Key)
	}

	return s.request("commit", keys, func() {
		for _, record := range records {
			fence := s.records[record.Key].Fence
			if uint64(fence) == record.Fence {
				s.records[record.Key] = durable.StoredRecord{Fence: fence + 1, Body: record.Body}
			}
		}
	})
}

func TestRewritesShareBoundedTransactions(t *testing.T) {
	t.Parallel()

	tests := []struct {
		keys, stateBytes int
		want             []int
	}{
		{700, 1, []int{500, 200}},
		{7, 300_000, []int{3, 3, 1}},
		{2, rowstore.MaxRemovedBytes, []int{1, 1}},
	}

	for _, test := range tests {
		s := newStore(test.keys, 1, 1)
		s.pageLen = rowstore.MaxSurveyedKeys

		body := fmt.Appendf(nil, `{"outbox":[{"id":"1"}],"version":1,"state":%q}`, strings.Repeat("x", test.stateBytes))
		for _, key := range s.keys {
			s.records[key] = durable.StoredRecord{Fence: 1, Body: body}
		}

		var got []int
		s.fault = func(method string, keys ...string) error {
			if method == "commit" {
				got = append(got, len(keys))
			}
			return nil
		}

		assert.Value(expiry.Run(t.Context(), replacer{s}, allOld))
		assert.EqualSlices(t, got, test.want)
	}
}
