package storetest

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// FixtureRecords compares a kind with the records that a release wrote into the SQLite and etcd
// fixtures, and then writes to each.
func FixtureRecords(t *testing.T, e durable.Engine, release string) {
	t.Helper()
	want := map[string]string{
		"done/é":  `["a","b"] view="a+b" rows=[]`,
		"stale":   `["a","b"] view="a" rows=[] pending`,
		"new":     `["a"] view= rows=[] pending`,
		"r":       `["z","a/b","m","late"] view= rows=[{z "z"} {a/b "a/b"} {m "m"}] pending`,
		"orphan":  ` view= rows=[{o "o"}]`,
		"deleted": ` view= rows=[]`,
	}
	lists := [][]string{{"done/é", "new", "r", "stale"}, {"new", "r", "stale"}, nil}
	if release != "38d6b10" { // It had no parking.
		want["parked"] = want["new"] + " tries=2 cause=no parked=true"
		want["new"] += " tries=2 cause=no parked=false"
		lists[0], lists[2] = slices.Insert(lists[0], 2, "parked"), []string{"parked"}
	}
	for listing, want := range lists {
		if got, _, err := e.List(t.Context(), durable.Listing(listing), ""); !slices.Equal(got, want) || err != nil {
			t.Errorf("listing %d: got %q, %v, want %q", listing, got, err, want)
		}
	}
	for key, want := range want {
		got, fence := describeRecord(t, e, key)
		if got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
		next, err := e.Commit(t.Context(), key, fence, durable.StoredRecord{Body: []byte(`["next"]`), Behind: true})
		err = errors.Join(err, e.Settle(t.Context(), key, next.Fence, []byte(`"next"`), []durable.StoredRow{{ID: "b", Body: []byte(`"b"`)}}))
		rows, rowsErr := e.Rows(t.Context(), key)
		if err := errors.Join(err, rowsErr); err != nil || next.Fence == fence || rows[len(rows)-1].ID != "b" {
			t.Errorf("%s: got fence %d after %d, rows %s, %v, want a new fence and b last", key, next.Fence, fence, rows, err)
		}
	}
	if lag, err := e.Lag(t.Context()); lag != (backends.Lag{}) || err != nil {
		t.Errorf("after projecting everything: got %+v, %v, want no lag", lag, err)
	}
}

func describeRecord(t *testing.T, e durable.Engine, key string) (string, backends.Fence) {
	t.Helper()
	record, readErr := e.Read(t.Context(), key)
	view, viewErr := e.View(t.Context(), key)
	rows, rowsErr := e.Rows(t.Context(), key)
	if err := errors.Join(readErr, viewErr, rowsErr); err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf("%s view=%s rows=%s", record.Body, view, rows)
	if record.Behind {
		text += " pending"
	}
	if r := record.Refused(); r != nil {
		text += fmt.Sprintf(" tries=%d cause=%s parked=%v", r.Tries, r.Cause, r.Parked)
	}
	return text, record.Fence
}
