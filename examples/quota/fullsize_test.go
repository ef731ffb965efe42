package quota_test

import (
	"net/http"
	"testing"

	"github.com/goferry/goferry/internal/suites/fullsize"
)

// Each row takes a request of its own, so the rows of a full batch alone use up the quota of several seconds.
func TestAtFullSize(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	fullsize.AloneAndShared(t, func(_ *testing.T, run *fullsize.Run) {
		store := withQuota()

		table := store.table()
		table.Client.HTTP.Transport = fullsize.Transport{Run: run, Next: store, IsWrite: func(request *http.Request) bool {
			return request.URL.Path == "/swap" || request.URL.Path == "/insert"
		}}

		fullsize.Outbox[int, visit, int]{
			Write: countVisits,
			Table: table,
			Input: func(in fullsize.Input) visit { return visit{fullsize.Key, in.ID} },
			Row:   func(line fullsize.Line) int { return line.Number },
			State: func(last fullsize.Line) int { return last.Number + 1 },
		}.Test(run)
	})
}
