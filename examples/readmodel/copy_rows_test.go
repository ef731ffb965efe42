package readmodel

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// withOldStore returns a table whose schema has goferry_rows, and the store that has used its kind so far.
func withOldStore(t *testing.T) (*Table, *outbox.Store[Line]) {
	table := newTable(t)
	run(t, table, string(must(os.ReadFile("../../backends/postgres/rows.sql"))))
	return table, outbox.OnEngine[Line](table.records)
}

func copyRows(t *testing.T, table *Table) error {
	name := nameOf(table)
	psql := exec.CommandContext(t.Context(), filepath.Join(server.Programs(), "psql"),
		server.ConnString("postgres")+" options=-csearch_path="+name, "--no-psqlrc", "-v", "kind="+name, "-f", "copy_rows.sql")

	if output, err := psql.CombinedOutput(); err != nil {
		return errors.Join(err, errors.New(string(output)))
	}
	return nil
}

// refusing is a table whose rows keep waiting.
type refusing struct{ outbox.Table[Line] }

func (refusing) Insert(_ context.Context, _ string, entries []outbox.Entry[Line]) []error {
	return slices.Repeat([]error{backends.ErrInvalid}, len(entries))
}

func TestAfterTheMoveNoRetryIsBookedAgain(t *testing.T) {
	t.Parallel()
	table, old := withOldStore(t)
	ctx := t.Context()
	assert.Must(t, db.Kind("binary").Put(ctx, "ann", []durable.StoredRow{{ID: "other", Body: []byte("\xff\x00")}}))

	const large = 1<<62 + 1
	ids := []string{`'é\`, "later", "waiting", "written and waiting"}
	first := must(Write.Provide(old).Call(ctx, "ann", []Posting{{ID: ids[0], At: time.Now(), Cents: large, Memo: "<😀\n\"\\u0000"}}))
	assert.Must(t, copyRows(t, table)) // This attempt is called off, and the old program goes on.

	first = append(first, deposit(t, old, "ann", ids[1])...)
	first = append(first, deposit(t, refusing{old}, "ann", ids[2:]...)...)
	assert.Must(t, old.Insert(ctx, "ann", []outbox.Entry[Line]{{ID: ids[3], Row: first[3].Result.Row}})[0])

	for range 2 {
		assert.Must(t, copyRows(t, table))
		assert.Equal(t, count(t, table, "line"), 3)
	}

	retry := func() {
		for i, again := range deposit(t, table, "ann", ids...) {
			assert.Equal(t, again.Result, outbox.Result[Line]{Row: first[i].Result.Row, Duplicate: true})
		}
	}
	retry()
	assert.Equal(t, sweep(t, table, "ann"), 0)

	assert.Equal(t, must(old.Expire(ctx, func(string, outbox.Entry[Line]) bool { return true })), 3)
	retry()

	deposit(t, table, "ann", "new")
	assert.Equal(t, stateOf(t, table, "ann"), Account{Balance: large + 4, Lines: 5})
	assert.EqualSlices(t, page(t, table, "ann", 0, 10), append(ids, "new"))
}

func wantCopyToFail(t *testing.T, table *Table, message string) {
	t.Helper()
	before := count(t, table, "line")

	if err := copyRows(t, table); !strings.Contains(fmt.Sprint(err), message) {
		t.Errorf("got %v, want an error with %q", err, message)
	}
	assert.Equal(t, count(t, table, "line"), before)
}

func TestABadRowFailsTheWholeCopy(t *testing.T) {
	t.Parallel()
	const good = `{"number":2,"at":"2026-01-02T03:04:05Z","cents":1,"balance":2,"memo":"text"}`
	tests := []struct{ id, body, want string }{
		{"bad", strings.Replace(good, "text", "\xff", 1), "(ann,bad) is not JSON"},
		{"bad", strings.Replace(good, "cents", "Cents", 1), "lacks a field"},
		{"bad", strings.Replace(good, ":1,", ":1.5,", 1), "bigint"},
		{strings.Repeat("x", maxName+1), good, "too long"},
	}
	for _, test := range tests {
		table, old := withOldStore(t)
		deposit(t, old, "ann", "good")
		assert.Must(t, table.records.Put(t.Context(), "ann", []durable.StoredRow{{ID: test.id, Body: []byte(test.body)}}))
		wantCopyToFail(t, table, test.want)
	}
}

func TestTheCopyNoticesAWrongKindAndAnEarlyStart(t *testing.T) {
	t.Parallel()
	table, old := withOldStore(t)
	wantCopyToFail(t, table, "no rows")

	deposit(t, old, "ann", "x", "y")
	deposit(t, table, "ann", "x")
	wantCopyToFail(t, table, "booked twice")
}

func TestTheCopyLeavesOutErasedAccounts(t *testing.T) {
	t.Parallel()
	table, old := withOldStore(t)
	longest := strings.Repeat("x", maxName)
	deposit(t, old, "ann", "x")
	deposit(t, old, longest, longest)
	run(t, table, markErased, "ann") // An Erase has failed before it deleted the record and the old rows.

	assert.Must(t, copyRows(t, table))
	assert.Equal(t, count(t, table, "line"), 1)
	assert.EqualSlices(t, page(t, table, longest, 0, 10), []string{longest})
}
