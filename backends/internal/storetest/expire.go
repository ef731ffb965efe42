package storetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Expires checks a [durable.Expirer], and that a [durable.LogCopier] restores its gaps. Both are empty.
func Expires(t *testing.T, e durable.Expirer, copied durable.LogEngine) {
	ctx := t.Context()
	want := func(got, want any, err error) {
		t.Helper()
		if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("got %v, %v, want %v", got, err, want)
		}
	}
	expire := func(from, to int64, stamped ...int64) (string, error) {
		page, err := e.Identities(ctx, "k", from, to)
		for i, entry := range page {
			if page[i].Body = nil; slices.Contains(stamped, entry.Pos) {
				page[i].Body = []byte{7}
			}
		}
		want(len(page) > 0, true, err)
		return e.ExpireLog(ctx, "k", page)
	}
	remaining := func(e durable.Expirer) (all []durable.StoredEntry) {
		for from := int64(0); ; from = all[len(all)-1].Pos + 1 {
			page, err := e.Identities(ctx, "k", from, 1000)
			if want(nil, nil, err); len(page) == 0 {
				return all
			}
			all = append(all, page...)
		}
	}
	want(nil, nil, e.Register(ctx, "v"))
	fence, marks, err := e.CommitLog(ctx, "k", 0, []byte("state"), storedEntries(0, 602))
	want(nil, nil, err)
	lacking, err := expire(0, 1)
	want(lacking, "v", err)
	want(len(remaining(e)), 602, nil)
	_, err = e.MoveMark(ctx, "k", marks[0], backends.Move{Shown: 602})
	want(nil, nil, err)
	for _, last := range []durable.StoredEntry{{Pos: 0, ID: "of another log"}, {Pos: 601, ID: "e601"}} {
		_, err = e.ExpireLog(ctx, "k", []durable.StoredEntry{last})
		want(errors.Is(err, backends.ErrConflict), true, nil)
	}
	for from := int64(0); from < 600; from += 100 {
		lacking, err = expire(from, from+100, 1, 2, 4, 598)
		want(lacking, "", err)
	}
	lacking, err = expire(0, 3, 2)
	want(lacking, "", err)
	ids := remaining(e)
	want(ids, "[{2 e2 [7] true} {4 e4 [7] true} {598 e598 [7] true} {600 e600 [] false} {601 e601 [] false}]", nil)
	log, err := e.ReadLog(ctx, "k", []string{"e1", "e3", "e4", "e300"})
	want([]any{log.Fence, log.First, log.Len, len(log.Found), log.Marks[0].Behind}, []any{fence, 600, 602, 1, false}, err)
	_, _, err = e.CommitLog(ctx, "k", fence, log.State, []durable.StoredEntry{{Pos: 602, ID: "e4", Body: log.State}})
	want(errors.Is(err, backends.ErrCommitted), true, nil)
	fence, _, err = e.CommitLog(ctx, "k", fence, log.State, []durable.StoredEntry{{Pos: 602, ID: "e3", Body: log.State}})
	want(nil, nil, errors.Join(err, e.DeleteLog(ctx, "k", fence)))
	want(remaining(e), "[]", nil)

	if to, ok := durable.As[durable.LogCopier](copied); ok {
		fence, err = to.RestoreLog(ctx, "k", 0, durable.StoredLog{First: 1, State: log.State})
		want(nil, nil, err)
		fence, err = to.RestoreLog(ctx, "k", fence, durable.StoredLog{First: 600, State: log.State, Found: ids[:3]})
		want(nil, nil, err)
		_, err = to.RestoreLog(ctx, "k", fence, durable.StoredLog{First: 600, State: log.State, Found: storedEntries(600, 602)})
		restored, _ := durable.As[durable.Expirer](copied)
		want(remaining(restored), "[{2 e2 [] true} {4 e4 [] true} {598 e598 [] true} {600 e600 [] false} {601 e601 [] false}]", err)
	}
}

// Summarizes checks an empty [durable.SummaryLister].
func Summarizes(t *testing.T, e durable.SummaryLister) {
	ctx, entries, want := t.Context(), storedEntries(0, 300), map[string]string{}
	for i := range entries {
		entries[i].Body = fmt.Appendf(nil, "%032d\xff and more", i)
	}
	ends := func(first, last int64) string { return fmt.Sprintf("%d %d %032d %032d", first, last+1, first, last) }
	for key, tt := range map[string]struct {
		length, first int64
		expired       []durable.StoredEntry
		oldest        string
	}{
		"one":       {1, 0, nil, "{0   false}"},
		"whole/é":   {300, 0, nil, "{0   false}"},
		"trimmed":   {300, 270, nil, "{0 e0  true}"},
		"stamped":   {4, 3, []durable.StoredEntry{{ID: "e0", Trimmed: true}, {Pos: 1, ID: "e1", Body: []byte("\xffstamp"), Trimmed: true}}, "{1 e1 \xffstamp true}"},
		"forgotten": {3, 1, []durable.StoredEntry{{ID: "e0", Trimmed: true}}, "{0   false}"},
	} {
		_, _, err := e.CommitLog(ctx, key, 0, []byte("state"), entries[:tt.length])
		if err == nil {
			_, _, err = e.TrimLog(ctx, key, tt.first)
		}
		if err == nil && tt.expired != nil {
			_, err = e.ExpireLog(ctx, key, tt.expired)
		}
		if want[key] = ends(tt.first, tt.length-1) + tt.oldest; err != nil {
			t.Fatal(err)
		}
	}
	got := map[string]string{}
	for cursor, more := "", true; more; more = cursor != "" {
		logs, next, err := e.ListSummaries(ctx, cursor)
		if cursor = next; err != nil {
			t.Fatal(err)
		}
		for _, l := range logs {
			got[l.Key] += fmt.Sprintf("%d %d %.32s %.32s{%d %s %s %t}", l.First, l.Len, l.FirstBody, l.LastBody, l.Oldest.Pos, l.Oldest.ID, l.Oldest.Body, l.Oldest.Trimmed)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("got summaries %q, want %q", got, want)
	}
}
