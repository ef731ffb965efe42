package outbox_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func skipScenesIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("each scene has thousands of inputs")
	}
}

func TestASharedKeyRecoversWithinItsQuota(t *testing.T) {
	skipScenesIfShort(t)

	got := scene{processes: 3, rate: 40, seconds: 120, outage: true, quota: tokenBucket}.play(t)
	assert.Equal(t, got.count(answer.full), 0)
	if got.writesPerEntry > 1.3 {
		t.Errorf("got %.2f row writes per entry, want at most 1.3", got.writesPerEntry)
	}
}

// A projection that writes all its rows and then meets a conflict repeats them. If the quota returns once a second, that
// can keep about a second's rows waiting for a while.
func TestASharedKeyDrainsUnderAQuotaPerSecond(t *testing.T) {
	skipScenesIfShort(t)

	got := scene{processes: 6, rate: 40, seconds: 60, outage: true, quota: perSecond}.play(t)
	assert.Equal(t, got.count(answer.full), 0)
	if got.backlog > 150 {
		t.Errorf("%d of the outage's 400 rows are still missing", got.backlog)
	}
}

func TestABadRowDoesNotStallASharedTopic(t *testing.T) {
	got := scene{processes: 2, rate: 20, seconds: 30, topic: true, badRow: true}.play(t)

	if got.median() >= 200*time.Millisecond {
		t.Errorf("the median answer took %v of virtual time, want less than 200 ms", got.median())
	}
}

func TestKeysOfSeveralProcessesRecoverUnderContinuingLoad(t *testing.T) {
	skipScenesIfShort(t)

	for _, processes := range []int{1, 2, 3, 5, 8} {
		for name, s := range map[string]scene{
			"quota":             {rate: 40, quota: tokenBucket},
			"quota and bad row": {rate: 40, quota: tokenBucket, badRow: true},
			"topic and bad row": {rate: 20, topic: true, badRow: true},
		} {
			t.Run(fmt.Sprint(processes, " processes, ", name), func(t *testing.T) {
				s.seed, s.processes, s.seconds, s.outage = uint64(processes), processes, 80, true
				got := s.play(t)
				assert.Equal(t, got.count(answer.full), 0)

				// Even on a healthy table, a few calls on a shared key run out of retries or meet the quota.
				last := got.answers[len(got.answers)-10*s.rate:]
				unfinished := last.count(answer.failed) + last.count(answer.committed)
				if unfinished > len(last)/10 || last.median() > time.Second {
					t.Errorf("%d of the last %d inputs were not projected, and their median is %v", unfinished, len(last), last.median())
				}
			})
		}
	}
}

// interrupted is a table that calls a function after each Insert, and counts its Gets.
type interrupted struct {
	*table
	afterInsert func()
	gets        int
}

func (i *interrupted) Insert(ctx context.Context, key string, entries []Entry) []error {
	defer i.afterInsert()
	return i.table.Insert(ctx, key, entries)
}

func (i *interrupted) Get(ctx context.Context, key string) ([]byte, string, error) {
	i.gets++
	return i.table.Get(ctx, key)
}

func rejectBadID(e Entry) error {
	if e.ID == badID {
		return backends.ErrInvalid
	}
	return nil
}

func TestProgressAfterAConflict(t *testing.T) {
	t.Parallel()
	const (
		bad       = `{"id":"id-0000","row":{}}`
		written   = `{"id":"a","row":{"After":{"Entries":1,"Cents":2}}}`
		reordered = `{"row": {"After": {"Cents": 2, "Entries": 1}}, "id": "a"}`
		reapplied = `{"id":"a","row":{"After":{"Entries":9,"Cents":2}}}`
		added     = `{"id":"b","row":{}}`
	)
	body := func(version int, entries ...string) string {
		return fmt.Sprintf(`{"outbox":[%s],"version":%d,"state":{"Cents": 7}}`, strings.Join(entries, ","), version)
	}

	// An empty want means that the newer record is left alone.
	for name, test := range map[string]struct{ newer, want string }{
		"a commit":                   {body(6, bad, written, added), body(7, bad, added)},
		"a store that reorders":      {body(6, bad, reordered, added), body(7, bad, added)},
		"nothing is left to remove":  {newer: body(6, bad, added)},
		"the outbox would be empty":  {newer: body(6, written)},
		"the ID was applied again":   {newer: body(9, bad, reapplied)},
		"the key was created again":  {newer: body(5, written, added)},
		"a field of a later release": {newer: `{"more":1,` + body(6, bad, written)[1:]},
	} {
		t.Run(name, func(t *testing.T) {
			table := &interrupted{table: newTable()}
			table.records["k"], table.pending["k"] = []byte(body(5, bad, written)), true
			table.rowFault = rejectBadID
			table.afterInsert = func() { table.records["k"] = []byte(test.newer) }

			left := newLedger(t, table, outbox.Config{}).resume()
			assert.EqualSlices(t, slices.Collect(maps.Keys(left)), []string{badID})
			assert.Equal(t, string(table.records["k"]), cmp.Or(test.want, test.newer))
			assert.Equal(t, table.pending["k"], true)
		})
	}
}

func TestProgressGivesUpAfterTenNewerRecords(t *testing.T) {
	t.Parallel()
	table := &interrupted{table: newTable(), afterInsert: func() {}}
	table.rowFault = down
	l := newLedger(t, table, outbox.Config{})
	l.mustCall(payments(0, 2)...)
	stale := l.record()
	l.mustCall(payments(2, 3)...)

	table.rowFault, table.gets = rejectBadID, 0
	table.swapFault = func() error { return backends.ErrConflict }
	assert.Must(t, assert.Err(l.write.Project(table, t.Context(), "k", stale)))
	assert.Equal(t, table.gets, 10)

	table.rowFault, table.gets = nil, 0
	assert.ErrorIs(t, assert.Err(l.write.Project(table, t.Context(), "k", stale)), backends.ErrConflict)
	assert.Equal(t, table.gets, 0)
}

func TestAHealthyBatchTakesFiveRequests(t *testing.T) {
	t.Parallel()
	inserts := 0
	table := &interrupted{table: newTable(), afterInsert: func() { inserts++ }}
	newLedger(t, table, outbox.Config{}).mustCall(payments(0, 30)...)

	assert.EqualSlices(t, []int{table.gets, table.finds, table.swaps, inserts}, []int{1, 1, 2, 1})
}

// bookInPlace breaks the rule that a step must not modify its state.
func bookInPlace(cents map[string]int, p Payment) (map[string]int, Receipt, error) {
	if cents == nil {
		cents = map[string]int{}
	}

	cents["EUR"] += p.Cents
	if cents["EUR"] < 0 {
		return cents, Receipt{}, errors.New("overdrawn")
	}
	return cents, Receipt{Payment: p}, nil
}

func TestAProjectionDoesNotStoreWhatAStepChangedInPlace(t *testing.T) {
	t.Parallel()
	// A third payment of 500 finds the outbox full, and one of -5000 is rejected.
	for third, want := range map[int]int{500: 1500, -5000: 1000} {
		synctest.Test(t, func(t *testing.T) {
			table := newTable()
			write := outbox.New(Payment.Ident, bookInPlace, outbox.Config{MaxRows: 2})
			call := write.Provide(table).Call

			table.rowFault = down
			assert.Must(t, assert.Err(call(t.Context(), "k", []Payment{{ID: "a", Cents: 500}, {ID: "b", Cents: 500}})))
			table.rowFault = nil
			assert.Must(t, assert.Err(call(t.Context(), "k", []Payment{{ID: "c", Cents: third}})))

			record, err := write.Fold.Read(table, t.Context(), "k")
			assert.Must(t, err)
			assert.Equal(t, record.State["EUR"], want)
			assert.Equal(t, record.Pending(), false)
		})
	}
}

func TestASweeperWithoutAWindowKeepsThatOfTheWriters(t *testing.T) {
	t.Parallel()
	table := newTable()
	table.rowFault = down
	writer := newLedger(t, table, outbox.Config{Window: 5})
	writer.mustCall(payments(0, 1)...)

	table.rowFault = nil
	newLedger(t, table, outbox.Config{}).resume()
	assert.Equal(t, writer.mustCall(payments(0, 1)...)[0].Result.Duplicate, true)
}
