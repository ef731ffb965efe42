package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// newStore returns a store in memory, and its faults.
func newStore(plan faults.Plan) (Store, *faults.Faults) {
	disk := memory.NewRows[string](rows, Row.id)
	f := faults.New(plan)
	return faultyStore{faults.Rows(f, disk), disk}, f
}

// bookOne books an entry to the account "ann".
func bookOne(t *testing.T, store Store, id string, cents int64) (Answer, projected.Status) {
	t.Helper()
	outcomes, err := write.Provide(store).Call(t.Context(), "ann", []Entry{{ID: id, Account: "ann", Cents: cents}})
	assert.Must(t, err)
	return outcomes[0].Result, outcomes[0].Status
}

func TestADuplicateGetsItsFirstReceiptFromTheOutboxOrTheRows(t *testing.T) {
	t.Parallel()
	store, f := newStore(faults.Plan{})
	wantDuplicate := func(id string, receipt Receipt, wantStatus projected.Status) {
		t.Helper()
		answer, status := bookOne(t, store, id, 999)
		assert.Equal(t, answer, Answer{Receipt: receipt, Duplicate: true})
		assert.Equal(t, status, wantStatus)
	}

	bookOne(t, store, "a", 10)
	f.Break(faults.Put)
	bookOne(t, store, "b", 20)
	bookOne(t, store, "c", 30)
	wantDuplicate("a", Receipt{Number: 0, Cents: 10}, projected.Projected)
	wantDuplicate("c", Receipt{Number: 2, Cents: 30}, projected.Committed)

	f.Heal()
	bookOne(t, store, "d", 40)
	wantDuplicate("c", Receipt{Number: 2, Cents: 30}, projected.Projected)
}

// interleavingStore calls between after its first Read or Find.
type interleavingStore struct {
	Store
	between func()
}

func (s *interleavingStore) Read(ctx context.Context, account string) (Record, error) {
	defer s.between()
	return s.Store.Read(ctx, account)
}

func (s *interleavingStore) Find(ctx context.Context, account string, ids []string) (map[string]Row, error) {
	defer s.between()
	return s.Store.Find(ctx, account, ids)
}

func TestARowThatLeavesTheOutboxBetweenTheTwoReadsIsFound(t *testing.T) {
	t.Parallel()
	store, f := newStore(faults.Plan{})
	f.Break(faults.Put)
	bookOne(t, store, "a", 10)
	f.Heal()

	otherProcess := sync.OnceFunc(func() {
		bookOne(t, store, "b", 20) // This writes the row of a.
		bookOne(t, store, "c", 30) // This drops it from the record.
	})
	answer, _ := bookOne(t, &interleavingStore{store, otherProcess}, "a", 10)

	assert.Equal(t, answer, Answer{Receipt: Receipt{Number: 0, Cents: 10}, Duplicate: true})
}

// unreadableStore cannot read its rows.
type unreadableStore struct{ Store }

var errUnreadable = errors.New("the rows cannot be read")

func (unreadableStore) Find(context.Context, string, []string) (map[string]Row, error) {
	return nil, errUnreadable
}

func TestNoRowIsDroppedWhileTheOutboxCannotBeLookedUp(t *testing.T) {
	t.Parallel()
	store, f := newStore(faults.Plan{})
	f.Break(faults.Put, faults.Missing)
	bookOne(t, store, "a", 10)

	_, err := read(store, t.Context(), "ann")

	assert.ErrorIs(t, err, backends.ErrRefused)
}

func TestASettledRecordDropsItsRows(t *testing.T) {
	t.Parallel()
	store, _ := newStore(faults.Plan{})
	bookOne(t, store, "a", 10)
	bookOne(t, store, "b", 20)

	record, err := store.Read(t.Context(), "ann")

	assert.Must(t, err)
	assert.EqualSlices(t, record.Body.Outbox, []Row{{ID: "b", Account: "ann", Cents: 20, Number: 1}})
}

func TestNothingIsBookedWhileTheRowsCannotBeRead(t *testing.T) {
	t.Parallel()
	store, _ := newStore(faults.Plan{})

	_, err := write.Provide(unreadableStore{store}).Call(t.Context(), "ann", []Entry{{ID: "a", Account: "ann"}})

	assert.ErrorIs(t, err, errUnreadable)
}

// cost is the work of a store.
type cost struct{ recordBytes, idsLookedUp, rowsPut int }

// meteredStore adds up its cost. It is not safe for concurrent use.
type meteredStore struct {
	Store
	cost
}

func (s *meteredStore) Commit(ctx context.Context, account string, old, next Record) (Record, error) {
	body, err := json.Marshal(next.Body)
	if err != nil {
		return Record{}, err
	}
	s.recordBytes += len(body)
	return s.Store.Commit(ctx, account, old, next)
}

func (s *meteredStore) Find(ctx context.Context, account string, ids []string) (map[string]Row, error) {
	s.idsLookedUp += len(ids)
	return s.Store.Find(ctx, account, ids)
}

func (s *meteredStore) Missing(ctx context.Context, account string, record Record) ([]string, error) {
	s.idsLookedUp += len(record.Body.Outbox)
	return s.Store.Missing(ctx, account, record)
}

func (s *meteredStore) Put(ctx context.Context, account string, rows []Row) []error {
	s.rowsPut += len(rows)
	return s.Store.Put(ctx, account, rows)
}

// Every batch has a throttled row, so the record is never without a pending one.
func TestAnEntryOfAHotAccountCostsTheSameEarlyAndLate(t *testing.T) {
	t.Parallel()
	const batchSize, entriesPerTenth = 20, 400
	inner, f := newStore(faults.Plan{Put: faults.Mix{Throttle: faults.Rate{N: 1, M: 9}}})
	store := &meteredStore{Store: inner}
	pipeline := write.Provide(store)

	booked := 0
	bookTenth := func() cost {
		store.cost = cost{}
		for range entriesPerTenth / batchSize {
			batch := make([]Entry, batchSize)
			for i := range batch {
				batch[i] = Entry{ID: fmt.Sprintf("%05d", booked), Account: "ann", Cents: 1}
				booked++
			}
			_, err := pipeline.Call(t.Context(), "ann", batch)
			assert.Must(t, err)
		}
		return store.cost
	}

	first := bookTenth()
	f.Break(faults.Put)
	bookTenth()
	f.Heal()
	for range 7 {
		bookTenth()
	}
	last := bookTenth()

	isSimilar := func(early, late int) bool { return late*10 <= early*11 }
	if !isSimilar(first.recordBytes, last.recordBytes) || !isSimilar(first.idsLookedUp, last.idsLookedUp) {
		t.Errorf("the first tenth costs %+v and the last %+v, want at most 10 %% more", first, last)
	}
	if last.recordBytes > 70*entriesPerTenth || last.rowsPut*10 > 12*entriesPerTenth {
		t.Errorf("%d entries cost %+v, want at most 70 bytes and 1.2 rows each", entriesPerTenth, last)
	}
}
