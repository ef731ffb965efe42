package durable_test

import (
	"context"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

var errAboveLimit = &backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge}

// fullRecords finds every commit too large.
type fullRecords struct{ durable.Engine }

func (fullRecords) Commit(context.Context, string, backends.Fence, durable.StoredRecord) (durable.StoredRecord, error) {
	return durable.StoredRecord{}, errAboveLimit
}

// fullLogs finds every commit too large, and also the ID "long".
type fullLogs struct{ durable.LogEngine }

func (fullLogs) CommitLog(context.Context, string, backends.Fence, []byte, []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	return 0, nil, errAboveLimit
}

func (fullLogs) CheckIDs(_ string, ids []string) error {
	if ids[0] == "long" {
		return errAboveLimit
	}
	return nil
}

// textOfSize returns a text whose JSON has so many bytes.
func textOfSize(bytes int) string { return strings.Repeat("x", bytes-len(`""`)) }

func TestAFullRecordBlamesNoInput(t *testing.T) {
	t.Parallel()
	store := durable.New[string](fullRecords{newMaps()}, strings.ToUpper)

	tests := []struct {
		fence        backends.Fence
		stored, next int
		bad          bool
	}{
		{0, 500, 600, true},
		{1, 500, 600, false},
		{1, 128, 600, true},
		{1, 129, 600, false},
		{1, 500, 8000, true},
		{1, 501, 8000, false},
	}
	for _, test := range tests {
		read := backends.Record[string]{Fence: test.fence, Body: textOfSize(test.stored)}
		_, err := store.Commit(t.Context(), "k", read, backends.Record[string]{Body: textOfSize(test.next)})

		assert.ErrorIs(t, err, backends.ErrTooLarge)
		assert.Equal(t, failure.IsPermanent(err), true)
		if got := failure.IsBadInput(err); got != test.bad {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestAFullStateOfALogBlamesNoInput(t *testing.T) {
	t.Parallel()
	store := durable.NewLog[string, string, string, string](fullLogs{newLogMaps()})

	tests := []struct {
		fence backends.Fence
		id    string
		entry int
		bad   bool
	}{
		{0, "a", 10, true},
		{1, "a", 10, false},
		{1, "a", 8000, true},
		{1, "long", 10, true},
	}
	for _, test := range tests {
		read := backends.Log[string, string, string]{Fence: test.fence, State: textOfSize(500)}
		_, err := store.Commit(t.Context(), "k", read, read.Append(test.id, textOfSize(test.entry), read.State))

		assert.ErrorIs(t, err, backends.ErrTooLarge)
		if got := failure.IsBadInput(err); got != test.bad {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
