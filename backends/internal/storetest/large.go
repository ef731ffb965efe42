package storetest

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// LargeEntry checks that a batch with an entry of size bytes is either stored whole or rejected
// permanently, with nothing written.
func LargeEntry(t *testing.T, s Ledger, size int) {
	log, large := mustPost(t, s, "k", LedgerLog{}, 1), Entry{ID: strings.Repeat("x", size)}
	_, err := s.Commit(t.Context(), "k", log, posted(log, 2).Append("large", large, 3))
	if err == nil {
		if got, _ := mustRead(t, s, "k", "large").Find("large"); got.Entry != large {
			t.Errorf("got %d bytes that differ from the %d committed", len(got.Entry.ID), size)
		}
		return
	}
	wantClass(t, "commit", err, backends.ErrRefused)
	if !failure.IsPermanent(err) {
		t.Errorf("got %v, want a permanent error", err)
	}
	mustPost(t, s, "k", log, 2)
	wantLog(t, s, "k", 1, 2)
}
