package owntable

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

const beyondInt = math.MaxInt32 + 1

// withOneConnection returns a table on which each request meets the statements that earlier ones have prepared.
func withOneConnection(t *testing.T) (*Table, operator) {
	config := newSchema(t)
	config.MaxConns = 1
	return openTable(t, config), newOperator(t, config)
}

// changeCents gives the column cents another type, and the functions' parameters for it too.
func (o operator) changeCents(sqlType string) {
	o.t.Helper()
	_, functions, _ := strings.Cut(Schema, "-- insert_lines inserts the lines that are absent.")

	o.run("ALTER TABLE line ALTER cents TYPE " + sqlType + " USING cents::text::" + sqlType)
	o.run("DROP FUNCTION insert_lines, commit_batch, commit_batches")
	o.run(strings.ReplaceAll(functions, "amounts bigint", "amounts "+sqlType))
}

func insertCents(t *testing.T, table *Table, id string, cents int64) error {
	return table.Insert(t.Context(), "ann", []outbox.Entry[Line]{{ID: id, Row: Line{Cents: cents}}})[0]
}

func checkRedacted(t *testing.T, err error) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), fmt.Sprint(beyondInt)) {
		t.Errorf("got %v, want an error without the value", err)
	}
}

func TestAWiderColumnFailsNoRequest(t *testing.T) {
	t.Parallel()
	for narrow, wide := range map[string]string{"int": "bigint", "numeric(9)": "numeric(18)"} {
		t.Run(narrow, func(t *testing.T) {
			t.Parallel()
			table, admin := withOneConnection(t)

			roundTrip := func(id string, cents int64) {
				assert.Must(t, insertCents(t, table, id, cents))
				found, err := table.Find(t.Context(), "ann", []string{id})
				assert.Must(t, err)
				assert.Equal(t, found[id].Cents, cents)
			}

			admin.changeCents(narrow)
			roundTrip("before", 1)

			admin.changeCents(wide)
			roundTrip("after", beyondInt)
		})
	}
}

// pgx sends a string as it is, so here the server meets the parameter's old type.
func TestAWiderKeyFailsNoLookup(t *testing.T) {
	t.Parallel()
	for wide, account := range map[string]string{"bigint": fmt.Sprint(beyondInt), "text": "1"} {
		t.Run(wide, func(t *testing.T) {
			t.Parallel()
			table, admin := withOneConnection(t)

			admin.run("ALTER TABLE line ALTER account TYPE int USING account::int")
			must(table.Find(t.Context(), "1", []string{"a"}))

			admin.run("ALTER TABLE line ALTER account TYPE " + wide)
			assert.NoError(t, assert.Err(table.Find(t.Context(), account, []string{"a"})))
		})
	}
}

func TestAValueThatPgxCannotEncodeWaitsAlone(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	store, admin := openShared(t, config), newOperator(t, config)
	admin.changeCents("int")
	must(Write.Provide(store).Call(t.Context(), "ann", []Posting{{ID: "first"}}))

	batch := []Posting{{ID: "bad", Cents: beyondInt}, {ID: "good", Cents: beyondInt - 1}}
	outcomes := must(Write.Provide(store).Call(t.Context(), "ann", batch))
	assert.ErrorIs(t, outcomes[0].Err, backends.ErrInvalid)
	checkRedacted(t, outcomes[0].Err)
	assert.Equal(t, outcomes[1].Status, projected.Projected)

	admin.changeCents("bigint")
	sweep(t, store)
	assert.Equal(t, admin.number("count(*) FROM line"), 3)
}

func TestAWrongGoTypeIsNotTheFaultOfALine(t *testing.T) {
	t.Parallel()
	table, admin := withOneConnection(t)
	admin.changeCents("uuid")

	err := insertCents(t, table, "a", beyondInt)
	assert.Equal(t, failure.IsPermanent(err), false)
	checkRedacted(t, err)

	admin.changeCents("bigint")
	assert.NoError(t, insertCents(t, table, "a", beyondInt))
}

func TestAValueThatPgxCannotScanIsNotQuoted(t *testing.T) {
	t.Parallel()
	table, _ := withOneConnection(t)

	checkRedacted(t, table.query(t.Context(), "SELECT $1::bigint", []any{beyondInt}, []any{new(int32)}, nil))
}
