package programs_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type Deposit struct {
	ID    string
	Cents int
}

func (d Deposit) Ident() string { return d.ID }

var retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

// Account keeps all its receipts, and every commit rewrites them. Use an outbox or a log for long histories.
type Account struct {
	Cents    int
	Receipts []Receipt
}

type Receipt struct {
	ID      string
	Balance int
}

func deposit(a Account, d Deposit) (next Account, balance int, changed bool) {
	if i := slices.IndexFunc(a.Receipts, func(r Receipt) bool { return r.ID == d.ID }); i >= 0 {
		return a, a.Receipts[i].Balance, false // A duplicate gets its original result.
	}
	a.Cents += d.Cents
	a.Receipts = append(slices.Clip(a.Receipts), Receipt{d.ID, a.Cents})
	return a, a.Cents, true
}

type Store = backends.ViewStore[string, Account]

var commit = fold.New[*backends.Error](Deposit.Ident, Store.Read, backends.Step(deposit), Store.Commit, retry)
var write = projected.WholeRecord(commit, backends.Record[Account].Pending, Store.Project)

func Example_records() {
	ctx := context.Background()
	store := memory.New[string](func(a Account) int { return a.Cents })
	outcomes, err := write.Provide(store).Call(ctx, "acme", []Deposit{{"d1", 5}, {"d2", 7}, {"d1", 5}})
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, outcome := range outcomes {
		fmt.Println(outcome.Status, outcome.Result)
	}

	view := audit.WholeRecord(store) // Or audit.Rows, audit.Entries, audit.State.
	view.OnFinding = func(f audit.Finding[string, string]) { fmt.Println(f) }
	summary, err := view.Verify(ctx, store.Keys(ctx))
	fmt.Println(summary.Keys, err)
	// Output:
	// projected 5
	// projected 12
	// projected 5
	// 1 <nil>
}

// The recipe in deploying.md works, and fails without omitzero.
func TestDeployingANewField(t *testing.T) {
	t.Parallel()
	type AccountV1 struct{ Cents int }
	type AccountV2 struct {
		Cents int
		Limit int `json:",omitzero"`
	}
	type Untagged struct{ Cents, Limit int }
	checkReadable[AccountV2](t, AccountV1{Cents: 5}, true)
	checkReadable[AccountV1](t, AccountV2{Cents: 5}, true)
	checkReadable[AccountV1](t, AccountV2{Cents: 5, Limit: 1}, false)
	checkReadable[AccountV1](t, Untagged{Cents: 5}, false)
}

func checkReadable[Reader, Writer any](t *testing.T, value Writer, want bool) {
	t.Helper()
	stored, err := codec.JSON[Writer]().Encode(value)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := codec.JSON[Reader]().Decode(stored); (err == nil) != want {
		t.Errorf("reading %s as %T: got error %v, want readable: %v", stored, got, err, want)
	}
}
