package service

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

func TestALandedWriteNamesItsRequests(t *testing.T) {
	t.Parallel()
	routed, ofCaller := reservedPrefix+"route", "order"+envelope.RejectedSuffix

	var next envelope.Log
	for _, id := range []string{routed + envelope.RejectedSuffix, ofCaller} {
		next = next.Append(id, &envelope.Entry{}, next.State)
	}
	now := backends.NewLog(next.State, next.Len, 1, nil, nil, next.Added())

	ids := landedRequests(nil, stream{}, stream{Log: next}, stream{Log: now})
	assert.EqualSlices(t, ids, []string{routed, ofCaller})
}
