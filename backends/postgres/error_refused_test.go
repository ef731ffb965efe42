package postgres_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
)

// PostgreSQL cannot store some keys and other names as text. They are refused before they get into a
// group.
func TestNoText(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	for _, call := range storetest.Calls {
		for given := range strings.FieldsSeq(call.Takes) {
			for _, text := range []string{"a\x00b", "\xff", "\xc3"} {
				args := storetest.Args{Context: t.Context(), Key: "k", Text: "1", View: "v"}
				*map[string]*string{"key": &args.Key, "text": &args.Text, "view": &args.View}[given] = text
				wantForGood(t, fmt.Sprintf("%s with %s %q", call.Name, given, text), call.Do(db.Engine("test"), args), backends.ErrInvalid)
			}
		}
	}
	wantOperations(t, db, 0)
}

func wantForGood(t *testing.T, what string, err, cause error) {
	t.Helper()
	if !errors.Is(err, backends.ErrRefused) || !errors.Is(err, cause) || !failure.IsPermanent(err) {
		t.Errorf("%s: got %v, want it refused for good: %v", what, err, cause)
	}
}

func wantOperations(t *testing.T, db *postgres.DB, want uint64) {
	t.Helper()
	if got := db.Stats().Operations; got != want {
		t.Errorf("operations: got %d, want %d", got, want)
	}
}

// The longest names that an index takes are stored, also if they cannot be compressed. What is
// larger is refused before it gets into a group.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	const longest = 2600
	db := newDB(t, nil)
	e := db.Engine(strings.Repeat("k", 64))
	random := make([]byte, longest+1)
	for i := range random {
		random[i] = byte('!' + rand.IntN(90))
	}
	name := string(random)
	row := func(id string) []durable.StoredRow { return []durable.StoredRow{{ID: id, Body: []byte{}}} }
	if _, err := e.Commit(t.Context(), name[:longest], 0, durable.StoredRecord{Behind: true, Body: []byte{}}); err != nil {
		t.Errorf("the longest key: %v", err)
	}
	if err := e.Put(t.Context(), name[:longest/2], row(name[longest/2:longest])); err != nil {
		t.Errorf("the longest key and identity: %v", err)
	}
	wantOperations(t, db, 2)

	large := make([]byte, 128<<20)
	half := large[:len(large)/2]
	rowOf := func(id string, body []byte) durable.StoredRow { return durable.StoredRow{ID: id, Body: body} }
	entry := func(body []byte) []durable.StoredEntry { return []durable.StoredEntry{{ID: "1", Body: body}} }
	for what, write := range map[string]func() error{
		"a key": func() error {
			_, err := e.Commit(t.Context(), name, 0, durable.StoredRecord{Body: []byte{}})
			return err
		},
		"a record": func() error {
			_, err := e.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: append(large, 1)})
			return err
		},
		"an identity":           func() error { return e.Put(t.Context(), name[:longest/2], row(name[longest/2:])) },
		"rows":                  func() error { return e.Put(t.Context(), "k", []durable.StoredRow{rowOf("1", half), rowOf("2", half)}) },
		"a view":                func() error { return e.Settle(t.Context(), "k", 1, append(large, 1), nil) },
		"a view and its row":    func() error { return e.Settle(t.Context(), "k", 1, half, []durable.StoredRow{rowOf("1", half)}) },
		"a view that is copied": func() error { return e.PutView(t.Context(), "k", 1, append(large, 1)) },
		"an entry":              func() error { _, _, err := e.CommitLog(t.Context(), "k", 0, nil, entry(large)); return err },
		"a state and an entry":  func() error { _, _, err := e.CommitLog(t.Context(), "k", 0, half, entry(half)); return err },
		"an entry that is shown": func() error {
			_, _, err := e.CommitLogWith(t.Context(), "k", 0, nil, entry(large), storetest.TxViews("v", nil))
			return err
		},
		"an entry that is copied": func() error {
			_, err := e.RestoreLog(t.Context(), "k", 0, durable.StoredLog{Found: entry(large)})
			return err
		},
		"the name of a view": func() error { return e.Register(t.Context(), name) },
	} {
		wantForGood(t, what, write(), backends.ErrTooLarge)
	}
	wantOperations(t, db, 2)
}

// The encoding of a database lacks a letter in one key of a group, and only the server can tell.
// The other keys are written, with a few more statements, and not with one for each
// (law Isolation).
func TestPoison(t *testing.T) {
	t.Parallel()
	name := fmt.Sprint("latin", schemas.Add(1))
	run(t, admin, fmt.Sprintf("CREATE DATABASE %s ENCODING 'LATIN1' TEMPLATE template0", name))
	pool := newPool(t, server.ConnString(name), func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["client_encoding"] = "UTF8" })
	if err := postgres.Migrate(t.Context(), pool, postgres.Config{}); err != nil {
		t.Fatal(err)
	}
	db := open(t, pool, postgres.Config{})
	keys := make([]string, 64)
	for i := range keys {
		keys[i] = fmt.Sprint("é", i)
	}
	keys[41] = "😀"
	connections := pool.Stat().NewConnsCount()
	for i, err := range db.CommitTogether(t.Context(), keys, nil) {
		if i == 41 {
			wantForGood(t, keys[i], err, backends.ErrInvalid)
		} else if err != nil {
			t.Errorf("%s: %v", keys[i], err)
		}
	}
	if got := db.Stats(); got.Operations != 64 || got.Transactions != 1+2*6 {
		t.Errorf("got %+v, want 64 operations in 13 transactions: halves of halves", got)
	}
	if more := pool.Stat().NewConnsCount() - connections; more > 0 {
		t.Errorf("got %d more connections, want those that a refusal leaves to be used again", more)
	}
}
