package etcdtest_test

import (
	"errors"
	"iter"
	"slices"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

func rawClient(t *testing.T, config clientv3.Config) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(config)
	assert.Must(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// The keys and values in etcd are as the package documentation says.
func TestLayout(t *testing.T) {
	t.Parallel()
	prefix := newPrefix()
	db := openAs(t, prefix, common.Endpoints()...)
	views, rows := durable.New[string](db.Kind("views"), storetest.Show), durable.NewRows[string](db.Kind("rows"), storetest.Of, storetest.Entry.Ident)
	log := storetest.Log{Entries: []storetest.Entry{{ID: "a/b", N: 1}, {ID: "c", N: 2}}}
	assert.Must(t, views.Project(t.Context(), "k/é", mustCommit(t, views, "k/é", storetest.Record{}, log)))
	if left, err := rows.ProjectRows(t.Context(), "k", mustCommit(t, rows, "k", storetest.Record{}, log)); len(left) > 0 || err != nil {
		t.Fatal(left, err)
	}
	refused := mustCommit(t, rows, "l", storetest.Record{}, storetest.Log{})
	why := backends.Refusal{Since: time.UnixMilli(0), Tries: 2, Cause: "no"}
	assert.Must(t, rows.Refuse(t.Context(), "l", refused, why))
	want := []string{
		"format", `{"version":1}`,
		"rows/p/l", "since",
		"rows/r/k", `{"Entries":[{"ID":"a/b","N":1},{"ID":"c","N":2}]}`,
		"rows/r/l", `{"Entries":null}`,
		"rows/v/k/a%2Fb", "\x00" + `{"ID":"a/b","N":1}`,
		"rows/v/k/c", "\x01" + `{"ID":"c","N":2}`,
		"rows/x/l", `{"since":"1970-01-01T00:00:00Z","tries":2,"cause":"no"}`,
		"views/r/k%2F%C3%A9", `{"Entries":[{"ID":"a/b","N":1},{"ID":"c","N":2}]}`,
		"views/v/k%2F%C3%A9", `[{"ID":"a/b","N":1},{"ID":"c","N":2}]`,
	}
	held, err := rawClient(t, clientv3.Config{Endpoints: common.Endpoints()}).Get(t.Context(), prefix, clientv3.WithPrefix())
	assert.Must(t, err)
	var got []string
	for _, kv := range held.Kvs {
		got = append(got, string(kv.Key[len(prefix):]), string(kv.Value))
	}
	if since, err := strconv.ParseInt(got[3], 10, 64); err != nil || time.Since(time.UnixMilli(since)) > storetest.Patience {
		t.Errorf("got the marker %q, want the time of its commit in milliseconds", got[3])
	}
	got[3] = "since"
	assert.EqualSlices(t, got, want)
}

// Bodies, views and rows without bytes are stored, and are not taken for missing ones.
func TestEmptyValues(t *testing.T) {
	t.Parallel()
	engine, empty := open(t, common.Endpoints()...).Kind("test"), []byte{}
	if view, err := engine.View(t.Context(), "k"); view != nil || err != nil {
		t.Errorf("before the projection: got view %q, %v, want none", view, err)
	}
	stored, err := engine.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: empty, Behind: true})
	if err == nil {
		err = engine.Settle(t.Context(), "k", stored.Fence, empty, []durable.StoredRow{{Body: empty}})
	}
	assert.Must(t, err)
	if held, err := engine.Read(t.Context(), "k"); held.Fence == 0 || held.Behind || held.Body == nil || len(held.Body) > 0 || err != nil {
		t.Errorf("got %+v, %v, want an empty body", held, err)
	}
	if view, err := engine.View(t.Context(), "k"); view == nil || len(view) > 0 || err != nil {
		t.Errorf("got view %#v, %v, want an empty one", view, err)
	}
	if rows, err := engine.Rows(t.Context(), "k"); len(rows) != 1 || rows[0].Body == nil || len(rows[0].Body) > 0 || err != nil {
		t.Errorf("got rows %#v, %v, want an empty one", rows, err)
	}
}

// Records of two kinds do not affect each other (law Isolation).
func TestKinds(t *testing.T) {
	t.Parallel()
	storetest.KindsApart(t, open(t, common.Endpoints()...).Kind)
}

func TestCopies(t *testing.T) {
	t.Parallel()
	db := open(t, common.Endpoints()...)
	storetest.Copies(t, db, db.Kind)
}

// Another program has written keys with the prefix. The errors name these keys, and all others can
// be used.
func TestForeignKeys(t *testing.T) {
	t.Parallel()
	client, prefix := rawClient(t, clientv3.Config{Endpoints: common.Endpoints()}), newPrefix()
	kind := openAs(t, prefix, common.Endpoints()...).Kind("k")
	store := durable.New[int](kind, func(n int) int { return n })
	rows := durable.NewRows[int](kind, func(int) iter.Seq2[int, int] { return nil }, func(n int) int { return n })
	for key, value := range map[string]string{"r/1": "no number", "v/1": "", "v/1/2": "\x00{", "v/3/4": "", "v/5/6": "\xff", "p/x": "", "p/%zz": ""} {
		assert.Must(t, assert.Err(client.Put(t.Context(), prefix+"k/"+key, value)))
	}
	_, readErr := store.Read(t.Context(), 1)
	_, _, viewErr := store.View(t.Context(), 1)
	_, rowsErr := rows.Rows(t.Context(), 1)
	_, emptyErr := rows.Rows(t.Context(), 3)
	_, placeErr := rows.Rows(t.Context(), 5)
	for name, err := range map[string]error{"read": readErr, "view": viewErr, "rows": rowsErr, "an empty row": emptyErr, "a row without a place": placeErr} {
		if !errors.Is(err, backends.ErrUndecodable) {
			t.Errorf("%s: got %v, want it undecodable", name, err)
		}
	}
	assert.Must(t, assert.Err(store.Commit(t.Context(), 2, backends.Record[int]{}, backends.Record[int]{Behind: true})))
	var listed, failed []any
	for key, err := range store.PendingKeys(t.Context()) {
		if known, ok := errors.AsType[*backends.Error](err); ok {
			failed = append(failed, known.Key)
			continue
		}
		listed = append(listed, key)
	}
	if !slices.Equal(failed, []any{"%zz", "x"}) || !slices.Equal(listed, []any{2}) {
		t.Errorf("got keys %v and failures of %v, want 2 and those of the other program", listed, failed)
	}
}
