package outboxtest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// releasedRows are the entries of each key in the fixtures of releases 0.11 and 0.12. The last two were one batch.
var releasedRows = []Receipt{
	{Payment: Payment{ID: "a", Cents: 100}, After: Account{Entries: 1, Cents: 100}},
	{Payment: Payment{ID: `b/é"<`, Cents: 20}, After: Account{Entries: 2, Cents: 120}},
	{Payment: Payment{ID: "c", Cents: -3}, After: Account{Entries: 3, Cents: 117}},
}

// releasedKeys are the keys of those fixtures.
var releasedKeys = []struct {
	name     string
	window   int
	pending  bool
	inserted []Receipt
}{
	{"settled", 0, false, releasedRows}, // After two steps on an engine, the body still has the last batch.
	{"waiting", 0, true, releasedRows[:1]},
	{"partial", 0, true, []Receipt{releasedRows[0], releasedRows[2]}},
	{"inserted", 0, true, releasedRows},
	{"window-settled", 3, false, releasedRows},
	{"window-waiting", 3, true, releasedRows[:1]},
}

// ResumeD5a755d6 checks what release 0.11 left in a table, and finishes its work in each way that a program can.
// restore returns a new copy of the fixture, whose kind on an engine is "accounts".
//
// It also checks the fixtures of release 0.12, which has written the same keys in one write.
func ResumeD5a755d6(t *testing.T, restore func(t *testing.T) outbox.Table[Receipt]) {
	for name, resume := range ResumptionsD5a755d6() {
		t.Run(name, func(t *testing.T) { resume(t, restore(t)) })
	}
}

// ResumptionsD5a755d6 returns the subtests of [ResumeD5a755d6] by name, for a store that runs each in virtual time.
func ResumptionsD5a755d6() map[string]func(*testing.T, outbox.Table[Receipt]) {
	finishers := map[string]func(*releasedKey){
		"sweep":      (*releasedKey).sweep,
		"duplicates": (*releasedKey).resubmit,
		"new input":  (*releasedKey).pay,
	}

	tests := map[string]func(*testing.T, outbox.Table[Receipt]){}
	for name, finish := range finishers {
		tests[name] = func(t *testing.T, table outbox.Table[Receipt]) { resumeReleasedKeys(t, table, finish) }
	}
	return tests
}

func resumeReleasedKeys(t *testing.T, table outbox.Table[Receipt], finish func(*releasedKey)) {
	assert.EqualSlices(t, sortedPendingKeys(t, table), []string{"inserted", "partial", "waiting", "window-waiting"})

	for _, stored := range releasedKeys {
		t.Log("key", stored.name)
		config := outbox.Config{Window: stored.window}
		key := &releasedKey{t, table, stored.name, stored.window, outbox.New(Payment.Ident, Book, config), slices.Clone(releasedRows)}
		key.want(stored.pending, stored.inserted)

		finish(key)
		key.want(false, key.accepted)

		key.pay()
		key.resubmit()
		key.want(false, key.accepted)
	}

	assert.EqualSlices(t, sortedPendingKeys(t, table), nil)
}

func sortedPendingKeys(t *testing.T, table outbox.Table[Receipt]) []string {
	var keys []string
	for key, err := range table.PendingKeys(t.Context()) {
		assert.Must(t, err)
		keys = append(keys, key)
	}

	slices.Sort(keys)
	return keys
}

// releasedKey is today's pipeline on one key of a fixture.
type releasedKey struct {
	t        *testing.T
	table    outbox.Table[Receipt]
	name     string
	window   int
	write    outbox.Pipeline[Account, Payment, Receipt]
	accepted []Receipt
}

func (k *releasedKey) state() Account { return k.accepted[len(k.accepted)-1].After }

// want checks the record, and which of the accepted entries have their row.
func (k *releasedKey) want(pending bool, inserted []Receipt) {
	k.t.Helper()
	record, err := k.write.Fold.Read(k.table, k.t.Context(), k.name)
	assert.Must(k.t, err)
	assert.Equal(k.t, record.State, k.state())
	assert.Equal(k.t, record.Pending(), pending)

	var ids []string
	for _, row := range k.accepted {
		ids = append(ids, row.Payment.ID)
	}
	found, err := k.table.Find(k.t.Context(), k.name, ids)
	assert.Must(k.t, err)

	assert.Equal(k.t, len(found), len(inserted))
	for _, row := range inserted {
		assert.Equal(k.t, found[row.Payment.ID], row)
	}
}

func (k *releasedKey) sweep() {
	failed, err := k.write.Provide(k.table).Resume(k.t.Context(), k.name)
	assert.Must(k.t, err)
	assert.Equal(k.t, len(failed), 0)
}

// resubmit sends each ID that the key must remember, with another amount.
func (k *releasedKey) resubmit() {
	remembered := k.accepted
	if k.window > 0 {
		remembered = remembered[len(remembered)-k.window:]
	}

	var batch []Payment
	for _, row := range remembered {
		batch = append(batch, Payment{ID: row.Payment.ID, Cents: 9999})
	}
	for i, outcome := range k.call(batch...) {
		assert.Equal(k.t, outcome.Result, outbox.Result[Receipt]{Row: remembered[i], Duplicate: true})
	}
}

// pay sends a new input.
func (k *releasedKey) pay() {
	payment := Payment{ID: fmt.Sprint("new-", len(k.accepted)), Cents: 1000}
	_, row, _ := Book(k.state(), payment)

	assert.Equal(k.t, k.call(payment)[0].Result, outbox.Result[Receipt]{Row: row})
	k.accepted = append(k.accepted, row)
}

func (k *releasedKey) call(batch ...Payment) []outbox.Outcome[Receipt] {
	outcomes, err := k.write.Provide(k.table).Call(k.t.Context(), k.name, batch)
	assert.Must(k.t, err)

	for _, outcome := range outcomes {
		assert.Equal(k.t, outcome.Status, projected.Projected)
	}
	return outcomes
}
