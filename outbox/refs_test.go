package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

var errNoSuchRow = errors.New("no such row")

// refsInID returns the IDs that the ID of p names: "r<a,b" names a and b.
func refsInID(p Payment) []string {
	_, refs, found := strings.Cut(p.ID, "<")
	if !found {
		return nil
	}
	return strings.Split(refs, ",")
}

// payAgain adds to a payment the cents of those that it names.
func payAgain(a Account, p Payment, earlier func(string) (Receipt, bool)) (Account, Receipt, error) {
	for _, id := range refsInID(p) {
		row, found := earlier(id)
		if !found {
			return a, Receipt{}, errNoSuchRow
		}
		p.Cents += row.Payment.Cents
	}
	return outboxtest.Book(a, p)
}

func newRefsLedger(t *testing.T, table outbox.Table[Receipt], config outbox.Config) ledger {
	return ledger{t: t, write: outbox.NewWithRefs(Payment.Ident, refsInID, payAgain, config), table: table}
}

// paymentsOf returns a payment of one cent for each word of ids.
func paymentsOf(ids string) (batch []Payment) {
	for _, id := range strings.Fields(ids) {
		batch = append(batch, Payment{ID: id, Cents: 1})
	}
	return batch
}

// submitAsOneBatch gives a ferry the payments of ids, and returns what their callers get.
func (l ledger) submitAsOneBatch(ids string) ([]Outcome, []error) {
	batch := paymentsOf(ids)
	config := ferry.Config{MaxBatch: len(batch), Linger: 1 << 40}
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), func(Payment) string { return "k" }, l.write.Provide(l.table).Call)
	defer lanes.Close(context.Background())

	return lanes.SubmitAll(l.t.Context(), batch)
}

func TestNewWithRefsPanicsOnBadArguments(t *testing.T) {
	t.Parallel()
	assert.Panics(t, "id is nil", func() { outbox.NewWithRefs(nil, refsInID, payAgain, outbox.Config{}) })
	assert.Panics(t, "refs is nil", func() { outbox.NewWithRefs(Payment.Ident, nil, payAgain, outbox.Config{}) })
	assert.Panics(t, "step is nil", func() { outbox.NewWithRefs[Account, Payment, Receipt](Payment.Ident, refsInID, nil, outbox.Config{}) })
	assert.Panics(t, "Window", func() { outbox.NewWithRefs(Payment.Ident, refsInID, payAgain, outbox.Config{Window: 1}) })
	assert.Panics(t, "MaxRows", func() { outbox.NewWithRefs(Payment.Ident, refsInID, payAgain, outbox.Config{MaxRows: -1}) })
}

func TestEarlierRows_AStepReadsThem(t *testing.T) {
	t.Parallel()
	table := newTable()
	l := newRefsLedger(t, table, outbox.Config{Retry: noRetries})
	l.mustCall(Payment{ID: "stored", Cents: 10})
	table.rowFault = down
	l.mustCall(Payment{ID: "waits", Cents: 100})

	outcomes := l.mustCall(paymentsOf("early<ahead ahead all<stored,waits,ahead,stored")...)

	assert.ErrorIs(t, outcomes[0].Result.Rejection, errNoSuchRow)
	assert.Equal(t, outcomes[2].Result.Row.Payment.Cents, 1+10+100+1+10)
	assert.Equal(t, len(table.rows), 1)
}

func TestTheEmptyIDHasNoRowAndNeedNotBeNamed(t *testing.T) {
	t.Parallel()
	for _, named := range [][]string{nil, {"z", "", "b"}} {
		before := fmt.Sprintf("%q", named)
		table := newTable()
		table.findFault = refusingID("")

		l := newRefsLedger(t, table, outbox.Config{})
		l.write = outbox.NewWithRefs(Payment.Ident, func(Payment) []string { return named }, payAgain, outbox.Config{})

		assert.ErrorIs(t, l.mustCall(Payment{ID: "r<"})[0].Result.Rejection, errNoSuchRow)
		assert.Equal(t, fmt.Sprintf("%q", named), before)
	}
}

func TestAMistakeInRefsFailsOnlyItsInput(t *testing.T) {
	t.Parallel()
	calls := 0

	for name, test := range map[string]struct {
		refs func() []string // of "bad<a"
		want string
	}{
		"an ID that is not named": {func() []string { return nil }, `"a", which refs has not returned`},
		"a panic":                 {func() []string { panic("no refs") }, "no refs"},
		"refs that vary":          {func() []string { calls++; return []string{"a", fmt.Sprint(calls)} }, "must depend on the input alone"},
	} {
		refs := func(p Payment) []string {
			if p.ID == "bad<a" {
				return test.refs()
			}
			return refsInID(p)
		}

		for _, config := range throughConfigs() {
			t.Run(name, func(t *testing.T) {
				l, _ := newTxLedger(t, config)
				l.write = outbox.NewWithRefs(Payment.Ident, refs, payAgain, config)
				l.mustCall(paymentsOf("a")...)

				// The other inputs have the row looked up, which must not hide the mistake.
				_, errs := l.submitAsOneBatch("before<a bad<a after<a")

				assert.NoError(t, errors.Join(errs[0], errs[2]))
				assert.ErrorContains(t, errs[1], test.want)
				assert.Equal(t, failure.IsNotWritten(errs[1]), true)
				assert.Equal(t, l.record().State.Entries, 4)
			})
		}
	}
}

func TestAProgramCanChangeBetweenNewAndNewWithRefs(t *testing.T) {
	t.Parallel()
	table := newTable()
	table.findFault = refusingID("?")
	without, with := newLedger(t, table, outbox.Config{Retry: noRetries}), newRefsLedger(t, table, outbox.Config{Retry: noRetries})

	without.mustCall(paymentsOf("a stored<absent stored<?")...)
	table.rowFault = down
	without.mustCall(paymentsOf("b waits<?")...)

	first := with.mustCall(paymentsOf("r<a,b")...)[0].Result
	assert.Equal(t, first.Row.Payment.Cents, 3)
	assert.Equal(t, without.mustCall(paymentsOf("r<a,b")...)[0].Result, outbox.Result[Receipt]{Row: first.Row, Duplicate: true})

	// What was accepted stays accepted, whatever refs now makes of it.
	outcomes, errs := with.submitAsOneBatch("stored<absent new<? stored<? waits<?")
	assert.Equal(t, failure.IsBadInput(errs[1]), true)
	for _, i := range []int{0, 2, 3} {
		assert.NoError(t, errs[i])
		assert.Equal(t, outcomes[i].Result.Duplicate, true)
	}

	with.write = outbox.NewWithRefs(Payment.Ident, func(Payment) []string { panic("no refs") }, payAgain, outbox.Config{Retry: noRetries})
	assert.Equal(t, with.mustCall(paymentsOf("a")...)[0].Result.Duplicate, true)
}

func TestRefsStoreNothing(t *testing.T) {
	t.Parallel()
	without, with := newTable(), newTable()

	newLedger(t, without, outbox.Config{}).mustCall(Payment{ID: "a", Cents: 1}, Payment{ID: "r<a", Cents: 2})
	newRefsLedger(t, with, outbox.Config{}).mustCall(paymentsOf("a r<a")...)

	assert.DeepEqual(t, with.records, without.records)
	assert.DeepEqual(t, with.rows, without.rows)
}

func TestAnExpiredRowLooksAbsent(t *testing.T) {
	t.Parallel()
	store := outbox.InMemory[Receipt]()
	l := newRefsLedger(t, store, outbox.Config{})
	l.mustCall(paymentsOf("a b")...)

	removed := assert.Value(store.Expire(t.Context(), func(_ string, entry Entry) bool { return entry.ID == "a" }))
	outcomes := l.mustCall(paymentsOf("r<a r<b")...)

	assert.Equal(t, removed, 1)
	assert.ErrorIs(t, outcomes[0].Result.Rejection, errNoSuchRow)
	assert.NoError(t, outcomes[1].Result.Rejection)
}

func TestTheRequestsOfRefsWithACache(t *testing.T) {
	t.Parallel()
	const withRead = "get find commit"

	l, tx := newTxLedger(t, cached)
	l.write = outbox.NewWithRefs(Payment.Ident, refsInID, payAgain, cached)

	for _, test := range []struct{ batch, requests string }{
		{"a b<a", "commit"},
		{"c<a", withRead},
		{"d", "commit"}, // The row that was found was no duplicate.
		{"e<a,a,d f<a", withRead},
		{"g", "commit"},
		{"h<a g", withRead},
		{"i", withRead}, // This one was.
		{"j", "commit"},
		{"k<absent", "get find"},
	} {
		l.mustCall(paymentsOf(test.batch)...)
		if got := tx.takeRequests(); got != test.requests {
			t.Errorf("%s: got the requests %q, want %q", test.batch, got, test.requests)
		}
	}
}

// The step accepts an input whose row is absent, so only a lookup can make its row right.
func TestEarlierRows_TheCacheNeverSaysThatOneIsAbsent(t *testing.T) {
	t.Parallel()
	step := func(a Account, p Payment, earlier func(string) (Receipt, bool)) (Account, Receipt, error) {
		row, _ := earlier("id-0000")
		p.Cents += row.Payment.Cents
		return outboxtest.Book(a, p)
	}

	l, _ := newTxLedger(t, cached)
	l.write = outbox.NewWithRefs(Payment.Ident, refsInID, step, cached)

	assert.Equal(t, l.mustCall(paymentsOf("r<id-0000")...)[0].Result.Row.Payment.Cents, 2)
}

// The cached record lets the batch's own "a" pass for new, but the row of "a" has other cents.
func TestARefToADuplicateOfItsBatchGetsTheStoredRow(t *testing.T) {
	t.Parallel()
	l, _ := newTxLedger(t, cached)
	l.write = outbox.NewWithRefs(Payment.Ident, refsInID, payAgain, cached)
	l.mustCall(Payment{ID: "a", Cents: 10})

	assert.Equal(t, l.mustCall(paymentsOf("a r<a")...)[1].Result.Row.Payment.Cents, 11)
}

func TestAFailedLookupOfRefsKeepsItsError(t *testing.T) {
	t.Parallel()
	table := newTable()
	l := newRefsLedger(t, table, outbox.Config{Retry: noRetries})

	// The second lookup is that of the input's own ID.
	table.findFault = func(ids []string) error {
		if len(ids) > 1 {
			return backends.ErrInvalid
		}
		return errDown
	}
	_, err := l.call(paymentsOf("r<?")...)

	assert.ErrorIs(t, err, errDown)
	assert.Equal(t, failure.IsPermanent(err), false)
}

func TestTheRefusalOfAnIDSaysThatItMayBeARef(t *testing.T) {
	t.Parallel()
	table := newTable()
	l := newRefsLedger(t, table, outbox.Config{})

	table.findFault = func(ids []string) error {
		if len(ids) > 1 {
			return backends.ErrInvalid
		}
		return nil
	}
	_, err := l.call(paymentsOf("r<?")...)

	assert.Equal(t, failure.IsBadInput(err), true)
	assert.Contains(t, err.Error(), "one that refs has returned")
}
