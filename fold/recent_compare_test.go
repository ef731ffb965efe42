package fold_test

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/fold"
)

// till is a record whose step compares its windows in every way, and copies them to places where the fold cannot see them.
type till struct {
	Open    purse
	Counted purse    // Open, as it was at the last count
	Closed  *[]purse // the earlier values of Open
}

// verdicts is the result of a step of a till.
type verdicts struct {
	Balance     int
	Comparisons [8]bool
	After       *till
}

// A payment of one of these amounts makes a till do something else first.
const (
	countTheTill = iota - 3
	closeTheTill
	clearTheTill
)

func compareAndPay(before till, in payment) (till, verdicts, bool) {
	var closed []purse
	if before.Closed != nil {
		closed = *before.Closed
	}
	var rebuilt fold.Recent[int, int]
	for _, id := range before.Open.Recent.IDs() {
		balance, _ := before.Open.Recent.Find(id)
		rebuilt = rebuilt.Add(id, balance, 1000)
	}

	comparisons := [...]bool{
		before == till{},
		before.Open.Recent == fold.Recent[int, int]{},
		reflect.DeepEqual(before, till{}),
		reflect.ValueOf(before.Open).IsZero(),
		before.Open == before.Counted,
		reflect.DeepEqual(before.Open, before.Counted),
		reflect.DeepEqual(before.Open.Recent, rebuilt),
		slices.ContainsFunc(closed, func(p purse) bool { return reflect.DeepEqual(p, before.Counted) }),
	}

	after, balance, changed := before, 0, true
	switch in.cents {
	case countTheTill:
		after.Open, balance, _ = paying(1000)(before.Open, payment{id: in.id})
		after.Counted = after.Open
	case closeTheTill:
		after.Closed = new(append(slices.Clip(closed), before.Open))
		after.Open = purse{}
	case clearTheTill:
		after = till{}
	default:
		after.Open, balance, changed = paying(1000)(before.Open, in)
	}
	return after, verdicts{balance, comparisons, &after}, changed
}

// The window holds every input, so a step has no way to tell where its batch begins.
func TestBatchesEqualSingleInputs(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		inputs := rapid.Custom(func(t *rapid.T) payment {
			return payment{id: rapid.IntRange(0, 20).Draw(t, "id"), cents: rapid.IntRange(countTheTill-2, 6).Draw(t, "cents")}
		})
		commit := func(c *cell[till], batch []payment) []verdicts {
			results, err := onCell(compareAndPay).Provide(c).Call(context.Background(), "k", batch)
			if err != nil {
				t.Fatal(err)
			}
			return results
		}
		batched, single := &cell[till]{}, &cell[till]{}

		for _, batch := range rapid.SliceOfN(rapid.SliceOfN(inputs, 1, 8), 1, 6).Draw(t, "batches") {
			for i, got := range commit(batched, batch) {
				want := commit(single, batch[i:i+1])[0]
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("input %d of %v: got %+v, want %+v, with equal records", i, batch, got, want)
				}
			}
			if !reflect.DeepEqual(batched.record, single.record) {
				t.Fatalf("after %v: got the record %+v, want %+v", batch, batched.record, single.record)
			}
		}
	})
}

// A write may compare the two records, to leave out what has not changed.
func TestAWindowThatNoStepHasChangedEqualsTheOneThatWasRead(t *testing.T) {
	t.Parallel()
	c := &cell[purse]{}
	pay(t, c, paying(100), cents(1, 2))
	read := c.record.Recent

	pay(t, c, func(p purse, in payment) (purse, int, bool) {
		p.Cents += in.cents
		return p, p.Cents, true
	}, cents(3, 4))

	if c.record.Recent != read {
		t.Error("the window differs under ==")
	}
}
