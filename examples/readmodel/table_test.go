package readmodel

import (
	"context"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

func TestKit(t *testing.T) {
	t.Parallel()
	kit := sim.ForOutbox(newTable, outbox.Config{}, func(id string) Line {
		n := int64(crc32.ChecksumIEEE([]byte(id)))
		return Line{Number: n, At: time.UnixMicro(n).UTC(), Cents: -n, Balance: n + 1, Memo: fmt.Sprintf("%q", id)}
	})
	kit.Histories = 20
	kit.Test(t)
}

func TestPost(t *testing.T) {
	t.Parallel()
	tests := []struct {
		posting Posting
		want    error
	}{
		{Posting{Cents: 1}, ErrNoID},
		{Posting{ID: "p", Memo: "a\x00"}, ErrMemo},
		{Posting{ID: "p", Cents: -10}, nil},
		{Posting{ID: "p", Cents: -11}, ErrFunds},
		{Posting{ID: "p", Cents: math.MaxInt64 - 10}, nil},
		{Posting{ID: "p", Cents: math.MaxInt64 - 9}, ErrOverflow},
	}
	for _, test := range tests {
		_, _, err := post(Account{Balance: 10}, test.posting)
		assert.Equal(t, err, test.want)
	}
}

func TestADuplicateGetsTheSameLine(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	at := time.Date(2026, 1, 2, 3, 4, 5, 123456789, time.FixedZone("", 3600))

	first, err := Write.Provide(table).Call(t.Context(), "ann", []Posting{{ID: "NULL", At: at, Cents: 5, Memo: `'); --{"é\`}})
	assert.Must(t, err)
	assert.Equal(t, deposit(t, table, "ann", "NULL")[0].Result, outbox.Result[Line]{Row: first[0].Result.Row, Duplicate: true})
}

func TestANameThatNoLineCanHaveFailsAloneBeforeItsCommit(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(p Posting) string { return p.Account }, Write.Provide(table).Call)
	defer lanes.Close(t.Context())

	var longest string // It is random, so that the index cannot compress it.
	for len(longest) < maxName {
		longest += rand.Text()[:1]
	}

	_, errs := lanes.SubmitAll(t.Context(), []Posting{
		{Account: longest, ID: longest},
		{Account: longest, ID: longest + "x"},
		{Account: longest + "x", ID: "p"},
		{Account: longest, ID: "a\x00"},
		{Account: longest, ID: "\xff"},
	})
	for i, want := range []error{nil, backends.ErrTooLarge, backends.ErrTooLarge, backends.ErrInvalid, backends.ErrInvalid} {
		assert.ErrorIs(t, errs[i], want)
	}
	assert.Equal(t, stateOf(t, table, longest).Lines, 1)
	assert.Equal(t, count(t, table, "line"), 1)
}

func TestALateLineTakesItsPlaceInTheStatement(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	run(t, table, `ALTER TABLE line ADD CONSTRAINT mistake CHECK (memo <> 'late')`)
	deposit(t, table, "ann", "z", "late", "y", "x", "w")
	deposit(t, table, "bob", "b")
	assert.EqualSlices(t, page(t, table, "ann", 0, 2), []string{"z", "y"})

	run(t, table, `ALTER TABLE line DROP CONSTRAINT mistake`)
	assert.Equal(t, sweep(t, table, "ann"), 0)
	assert.EqualSlices(t, page(t, table, "ann", 0, 2), []string{"z", "late"})
	assert.EqualSlices(t, page(t, table, "ann", 2, 2), []string{"y", "x"})
	assert.EqualSlices(t, page(t, table, "ann", 4, 2), []string{"w"})
}

func TestBacklogAge(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	run(t, table, `ALTER TABLE line ADD CONSTRAINT mistake CHECK (memo <> 'late')`)
	deposit(t, table, "ann", "late")
	run(t, table, `UPDATE goferry.record SET since = since - interval '1 hour' WHERE kind = current_schema`)

	deposit(t, table, "ann", "newer") // Other lines do not restart the age.
	assert.Equal(t, must(table.BacklogAge(t.Context())).Round(time.Hour), time.Hour)

	run(t, table, `ALTER TABLE line DROP CONSTRAINT mistake`)
	sweep(t, table, "ann")
	assert.Equal(t, must(table.BacklogAge(t.Context())), 0)
}

func TestALineThatIsSetAsideLeavesTheOutboxAndKeepsItsID(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	run(t, table, `ALTER TABLE line ADD CHECK (memo::int > 0)`) // Its error quotes the memo.

	outcomes := deposit(t, table, "ann", "1", "secret", "bad", "2")
	assert.Equal(t, outcomes[1].Status, projected.Committed)
	assert.ErrorIs(t, outcomes[1].Err, backends.ErrInvalid)
	assert.Equal(t, strings.Contains(fmt.Sprint(outcomes[1].Err), "secret"), false)
	assert.Equal(t, sweep(t, table, "ann"), 2)

	assert.Must(t, table.SetAside(t.Context(), "ann", "secret"))
	assert.Equal(t, sweep(t, table, "ann"), 1)
	assert.Must(t, table.SetAside(t.Context(), "ann", "bad"))
	assert.Equal(t, sweep(t, table, "ann"), 0)

	assert.Equal(t, deposit(t, table, "ann", "secret")[0].Result, outbox.Result[Line]{Row: outcomes[1].Result.Row, Duplicate: true})
	assert.Equal(t, stateOf(t, table, "ann").Balance, 4)
	assert.EqualSlices(t, page(t, table, "ann", 0, 10), []string{"1", "2"})
}

func TestAGoodLineIsNeverSetAside(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	assert.Must(t, table.SetAside(t.Context(), "ann", "good"))

	run(t, table, `ALTER TABLE line ADD CONSTRAINT outage CHECK (current_setting('no.such_setting') = '')`)
	assert.Equal(t, deposit(t, table, "ann", "good")[0].Status, projected.Committed)

	run(t, table, `ALTER TABLE line DROP CONSTRAINT outage`)
	sweep(t, table, "ann")
	assert.EqualSlices(t, page(t, table, "ann", 0, 10), []string{"good"})
}

func TestALineThatATriggerRejectsWaitsAlone(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	run(t, table, `CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE EXCEPTION 'no'; END$$`)
	run(t, table, `CREATE TRIGGER refuse BEFORE INSERT ON line FOR EACH ROW WHEN (NEW.memo = 'bad') EXECUTE FUNCTION refuse()`)

	deposit(t, table, "ann", "a", "bad", "b")
	assert.EqualSlices(t, page(t, table, "ann", 0, 10), []string{"a", "b"})

	assert.Must(t, table.SetAside(t.Context(), "ann", "bad"))
	assert.Equal(t, sweep(t, table, "ann"), 0)
}

func TestNoMethodReachesThePrivateRowsOfTheStore(t *testing.T) {
	t.Parallel()
	var table any = new(Table)

	_, inherits := table.(interface{ CreateIndex(context.Context) error })
	assert.Equal(t, inherits, false)
}

// A method that the Store gains must either be right for a Table, or be added to notInherited.
func TestTheMethodsOfATable(t *testing.T) {
	t.Parallel()

	var names []string
	for method := range reflect.TypeFor[*Table]().Methods() {
		names = append(names, method.Name)
	}
	assert.EqualSlices(t, names, strings.Fields("BacklogAge Erase Expire Find Get Insert PendingKeys Rows SetAside Statement Swap"))
}

func TestTheRecordsAreInTheExportedStore(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	other := outbox.OnEngine[Line](newTable(t).records)
	table.Store = other

	deposit(t, table, "ann", "x")

	assert.Equal(t, must(Write.Fold.Read(other, t.Context(), "ann")).State.Balance, 1)
	assert.EqualSlices(t, page(t, table, "ann", 0, 10), []string{"x"})
}
