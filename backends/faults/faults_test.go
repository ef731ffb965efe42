package faults_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

var (
	ctx    = context.Background()
	always = faults.Rate{P: 1}
)

// behindView and behindRows are memory stores with faults. Only their views are read without.
type (
	behindView struct {
		backends.ViewStore[string, []string]
		inner *memory.Store[string, []string, []string]
	}
	behindRows struct {
		backends.RowStore[string, []string, string, string]
		inner *memory.RowStore[string, []string, string, string]
	}
)

func (s behindView) View(ctx context.Context, key string) ([]string, bool, error) {
	return s.inner.View(ctx, key)
}

func (s behindRows) Rows(ctx context.Context, key string) ([]string, error) {
	return s.inner.Rows(ctx, key)
}

// A wrapped store without faults keeps the contract of the backends package, with and without a
// latency.
func TestWithoutFaultsTheContractIsKept(t *testing.T) {
	t.Parallel()
	for name, latency := range map[string]time.Duration{"at once": 0, "late": 5 * time.Millisecond} {
		mix := faults.Mix{Latency: faults.Latency{Max: latency}}
		plan := faults.Plan{Read: mix, List: mix, Missing: mix, Commit: mix, Project: mix, Put: mix, Clear: mix}
		t.Run(name+"/views", func(t *testing.T) {
			t.Parallel()
			kit := sim.ForViewStore(func(*testing.T) behindView {
				inner := storetest.MemoryNames()
				return behindView{faults.View(faults.New(plan), inner), inner}
			}, behindView.View)
			kit.VirtualTime, kit.Histories = true, 500
			kit.Test(t)
		})
		t.Run(name+"/rows", func(t *testing.T) {
			t.Parallel()
			kit := sim.ForRowStore(func(*testing.T) behindRows {
				inner := storetest.MemoryNameRows()
				return behindRows{faults.Rows(faults.New(plan), inner), inner}
			}, behindRows.Rows)
			kit.VirtualTime, kit.Histories = true, 500
			kit.Test(t)
		})
	}
}

// operation is a call of one operation, on a store that holds a pending record of "k" and no row.
type operation struct {
	op   faults.Op
	plan func(faults.Mix) faults.Plan // Returns a plan with this mix for op.
	call func(ctx context.Context, s stores) error
	// done reports whether the store shows that the call was carried out. It is nil for calls that
	// only read.
	done func(s stores) bool
}

// stores has a wrapped store of either kind, the stores inside, and the record that both hold.
type stores struct {
	view   backends.ViewStore[string, []string]
	rows   backends.RowStore[string, []string, string, string]
	inView interface {
		backends.Store[string, []string]
	}
	inRows interface {
		backends.Store[string, []string]
		Rows(context.Context, string) ([]string, error)
	}
	record storetest.NameRecord
}

func newStores(f *faults.Faults) stores {
	inView, inRows := storetest.MemoryNames(), storetest.MemoryNameRows()
	next := storetest.NameRecord{Body: []string{"a"}, Behind: true}
	inRows.Commit(ctx, "k", storetest.NameRecord{}, next)
	record, _ := inView.Commit(ctx, "k", storetest.NameRecord{}, next) // Both stores are new, so the fences are equal.
	return stores{faults.View(f, inView), faults.Rows(f, inRows), inView, inRows, record}
}

var operations = []operation{
	{
		op:   faults.Read,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{Read: m} },
		call: func(ctx context.Context, s stores) error {
			got, err := s.view.Read(ctx, "k")
			return answered(got.Fence != 0, err)
		},
	},
	{
		op:   faults.List,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{List: m} },
		call: func(ctx context.Context, s stores) error {
			var last error
			for _, err := range s.view.PendingKeys(ctx) {
				last = err
			}
			return last
		},
	},
	{
		op:   faults.Missing,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{Missing: m} },
		call: func(ctx context.Context, s stores) error {
			ids, err := s.rows.Missing(ctx, "k", s.record)
			return answered(len(ids) > 0, err)
		},
	},
	{
		op:   faults.Commit,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{Commit: m} },
		call: func(ctx context.Context, s stores) error {
			got, err := s.view.Commit(ctx, "k", s.record, storetest.NameRecord{Body: []string{"a", "b"}})
			return answered(got.Fence != 0, err)
		},
		done: func(s stores) bool { return fenceIn(s.inView) != s.record.Fence },
	},
	{
		op:   faults.Project,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{Project: m} },
		call: func(ctx context.Context, s stores) error { return s.view.Project(ctx, "k", s.record) },
		done: func(s stores) bool { return fenceIn(s.inView) != s.record.Fence },
	},
	{
		op:   faults.Put,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{Put: m} },
		call: func(ctx context.Context, s stores) error { return s.rows.Put(ctx, "k", []string{"a"})[0] },
		done: func(s stores) bool {
			rows, _ := s.inRows.Rows(ctx, "k")
			return len(rows) == 1
		},
	},
	{
		op:   faults.Clear,
		plan: func(m faults.Mix) faults.Plan { return faults.Plan{Clear: m} },
		call: func(ctx context.Context, s stores) error { return s.rows.Clear(ctx, "k", s.record) },
		done: func(s stores) bool { return fenceIn(s.inRows) != s.record.Fence },
	},
}

func fenceIn(store backends.Store[string, []string]) backends.Fence {
	record, _ := store.Read(ctx, "k")
	return record.Fence
}

// answered returns err, or another error if a call returned both a result and an error, or none of
// them.
func answered(answer bool, err error) error {
	if answer == (err != nil) {
		return fmt.Errorf("an answer (%v) beside the error %s", answer, fmt.Sprint(err))
	}
	return err
}

// For each fault and each operation, the error has the right class and cause, and the store shows
// what the class says (law ThreeOutcomes).
func TestFaultsAreTrue(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		mix    faults.Mix
		before func(*faults.Faults)
		class  error
		cause  error
		done   bool // Whether it was carried out when the call returns.
		landed bool // Whether it was after Land.
	}{
		{name: "throttled", mix: faults.Mix{Throttle: always}, class: backends.ErrRefused, cause: faults.ErrThrottled},
		{name: "broken", before: func(f *faults.Faults) { f.Break() }, class: backends.ErrRefused, cause: faults.ErrDown},
		{name: "crashed", before: (*faults.Faults).Crash, class: backends.ErrRefused, cause: faults.ErrCrashed},
		{name: "lost", mix: faults.Mix{Lost: always}, class: backends.ErrUnknown, cause: faults.ErrLost, done: true, landed: true},
		{name: "late", mix: faults.Mix{Late: always}, class: backends.ErrUnknown, cause: faults.ErrLate, landed: true},
		{name: "throttled before lost", mix: faults.Mix{Throttle: always, Lost: always}, class: backends.ErrRefused, cause: faults.ErrThrottled},
		{name: "lost before late", mix: faults.Mix{Lost: always, Late: always}, class: backends.ErrUnknown, cause: faults.ErrLost, done: true, landed: true},
	}
	for _, tt := range tests {
		for _, o := range operations {
			if o.done == nil && tt.mix.Late != (faults.Rate{}) {
				continue // Only writes can be late.
			}
			t.Run(tt.name+"/"+string(o.op), func(t *testing.T) {
				t.Parallel()
				f := faults.New(o.plan(tt.mix))
				if tt.before != nil {
					tt.before(f)
				}
				s := newStores(f)
				err := o.call(ctx, s)
				e, ok := errors.AsType[*backends.Error](err)
				if !ok || !errors.Is(e.Class, tt.class) || !errors.Is(err, tt.cause) || e.Op != string(o.op) {
					t.Errorf("got %v, want class %v, cause %v", err, tt.class, tt.cause)
				}
				if o.done == nil {
					return
				}
				assert.Equal(t, o.done(s), tt.done)
				f.Land()
				if got := o.done(s); got != tt.landed {
					t.Errorf("carried out after Land: got %v, want %v", got, tt.landed)
				}
			})
		}
	}
}

// Break and Heal work for some operations and for all, and Crash and Restart for all.
func TestSwitches(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{})
	steps := []struct {
		name string
		do   func()
		fail []faults.Op
	}{
		{"new", func() {}, nil},
		{"break two", func() { f.Break(faults.Project, faults.Put) }, []faults.Op{faults.Project, faults.Put}},
		{"heal one", func() { f.Heal(faults.Put) }, []faults.Op{faults.Project}},
		{"break all", func() { f.Break() }, []faults.Op{faults.Read, faults.List, faults.Missing, faults.Commit, faults.Project, faults.Put, faults.Clear}},
		{"heal all", func() { f.Heal() }, nil},
		{"crash", f.Crash, []faults.Op{faults.Read, faults.List, faults.Missing, faults.Commit, faults.Project, faults.Put, faults.Clear}},
		{"heal does not restart", func() { f.Heal() }, []faults.Op{faults.Read, faults.List, faults.Missing, faults.Commit, faults.Project, faults.Put, faults.Clear}},
		{"restart", f.Restart, nil},
	}
	for _, step := range steps {
		step.do()
		var failed []faults.Op
		for _, o := range operations {
			if err := o.call(ctx, newStores(f)); err != nil {
				failed = append(failed, o.op)
			}
		}
		if !slices.Equal(failed, step.fail) {
			t.Errorf("%s: got %v failing, want %v", step.name, failed, step.fail)
		}
	}
}

// A conflict of the store is returned, unless the reply is lost.
func TestConflictsAreTheStores(t *testing.T) {
	t.Parallel()
	s := newStores(faults.New(faults.Plan{}))
	_, err := s.view.Commit(ctx, "k", storetest.NameRecord{}, storetest.NameRecord{})
	if !errors.Is(err, backends.ErrConflict) {
		t.Errorf("got %v, want the store's conflict", err)
	}
	s = newStores(faults.New(faults.Plan{Commit: faults.Mix{Lost: always}}))
	_, err = s.view.Commit(ctx, "k", storetest.NameRecord{}, storetest.NameRecord{})
	if !errors.Is(err, backends.ErrUnknown) || errors.Is(err, backends.ErrConflict) {
		t.Errorf("got %v, want the conflict lost with its reply", err)
	}
}

// Each row of a put has a fault of its own.
func TestRowsFailOnTheirOwn(t *testing.T) {
	t.Parallel()
	puts := 0
	inner := storetest.MemoryNameRows()
	f := faults.New(faults.Plan{LateBy: -1, Put: faults.Mix{
		Throttle: faults.Rate{N: 1, M: 2}, Lost: faults.Rate{N: 1, M: 3}, Late: faults.Rate{N: 1, M: 5}}})
	store := faults.Rows(f, puttingStore{inner, func(rows []string) []error {
		puts++
		return inner.Put(ctx, "k", rows)
	}})
	rows := []string{"1", "2 throttled", "3 lost", "4 throttled", "5 late", "6 throttled", "7"}
	errs := store.Put(ctx, "k", rows)
	rows[4] = "changed by the caller"
	want := []error{nil, faults.ErrThrottled, faults.ErrLost, faults.ErrThrottled, faults.ErrLate, faults.ErrThrottled, nil}
	if len(errs) != len(want) {
		t.Fatalf("got %v errors, want %v", len(errs), len(want))
	}
	for i := range want {
		if !errors.Is(errs[i], want[i]) {
			t.Errorf("%s: got %v, want %v", rows[i], errs[i], want[i])
		}
	}
	if got, _ := inner.Rows(ctx, "k"); !slices.Equal(got, []string{"1", "3 lost", "7"}) {
		t.Errorf("got rows %v", got)
	}
	if puts != 1 {
		t.Errorf("got %v puts for the rows that arrive, want 1", puts)
	}
	f.Land()
	if got, _ := inner.Rows(ctx, "k"); !slices.Equal(got, []string{"1", "3 lost", "7", "5 late"}) {
		t.Errorf("got rows %v after Land", got)
	}
}

type puttingStore struct {
	backends.RowStore[string, []string, string, string]
	put func(rows []string) []error
}

func (s puttingStore) Put(_ context.Context, _ string, rows []string) []error { return s.put(rows) }

// If a store returns the wrong number of errors for a put, the wrapped store does too, and does not
// hide the defect.
func TestWrongCountOfAnswersStaysOne(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{Put: faults.Mix{Throttle: faults.Rate{N: 1, M: 2}}})
	for _, answers := range []int{0, 1, 3, 4} {
		store := faults.Rows(f, puttingStore{storetest.MemoryNameRows(), func([]string) []error { return make([]error, answers) }})
		if got := store.Put(ctx, "k", []string{"a", "b", "c", "d"}); len(got) == 4 {
			t.Errorf("got an error for each row, from a store that returned %v for 2", answers)
		}
	}
}

// The store's own errors are returned for the right rows.
func TestStoreOwnRowErrors(t *testing.T) {
	t.Parallel()
	own := errors.New("own")
	f := faults.New(faults.Plan{Put: faults.Mix{Throttle: faults.Rate{N: 1, M: 2}}})
	store := faults.Rows(f, puttingStore{storetest.MemoryNameRows(), func([]string) []error { return []error{nil, own} }})
	errs := store.Put(ctx, "k", []string{"a", "b", "c", "d"})
	if errs[0] != nil || !errors.Is(errs[1], faults.ErrThrottled) || !errors.Is(errs[2], own) || !errors.Is(errs[3], faults.ErrThrottled) {
		t.Errorf("got %v", errs)
	}
}

func TestCrashPoints(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{Put: faults.Mix{CrashAfter: 2}, Commit: faults.Mix{CrashAfter: 1}})
	inner := storetest.MemoryNameRows()
	store := faults.Rows(f, inner)

	errs := store.Put(ctx, "k", []string{"a", "b", "c"})
	if errs[0] != nil || errs[1] != nil || !errors.Is(errs[2], faults.ErrCrashed) {
		t.Errorf("got %v, want the third row cut off", errs)
	}
	if _, err := store.Read(ctx, "k"); !errors.Is(err, faults.ErrCrashed) {
		t.Errorf("got %v from a read after the crash", err)
	}
	if rows, _ := inner.Rows(ctx, "k"); !slices.Equal(rows, []string{"a", "b"}) {
		t.Errorf("got rows %v, want those before the crash", rows)
	}

	f.Restart()
	if errs := store.Put(ctx, "k", []string{"c", "d", "e"}); errors.Join(errs...) != nil {
		t.Errorf("got %v after the restart: a crash point is met once", errs)
	}
	if _, err := store.Commit(ctx, "k", storetest.NameRecord{}, storetest.NameRecord{}); err != nil {
		t.Errorf("got %v from the last commit before a crash", err)
	}
	if errs := store.Put(ctx, "k", []string{"f"}); !errors.Is(errs[0], faults.ErrCrashed) {
		t.Errorf("got %v after the second crash", errs)
	}
}

// With many concurrent calls, exactly as many are carried out as CrashAfter says.
func TestCrashPointAmongConcurrentCalls(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{Commit: faults.Mix{CrashAfter: 50}})
	inner := storetest.MemoryNames()
	store := faults.View(f, inner)
	var all sync.WaitGroup
	for writer := range 8 {
		all.Go(func() {
			for n := range 25 {
				store.Commit(ctx, fmt.Sprint(writer, "-", n), storetest.NameRecord{}, storetest.NameRecord{})
			}
		})
	}
	all.Wait()
	held := 0
	for range inner.Keys(ctx) {
		held++
	}
	if held != 50 {
		t.Errorf("got %v commits carried out, want 50", held)
	}
}

// Each late write is carried out before one of the next LateBy calls, and over many seeds each of
// these calls has its turn.
func TestLateWritesLand(t *testing.T) {
	t.Parallel()
	for lateBy, want := range map[int]int{0: 8, 1: 1, 4: 4} {
		after := map[int]int{}
		for seed := range uint64(100) {
			landed := false
			f := faults.New(faults.Plan{Seed: seed, LateBy: lateBy, Commit: faults.Mix{Late: always}, Hook: func(e faults.Event) {
				landed = landed || e.Landed
			}})
			s := newStores(f)
			s.view.Commit(ctx, "k", s.record, storetest.NameRecord{})
			calls := 0
			for ; !landed && calls < 20; calls++ {
				s.rows.Missing(ctx, "k", s.record)
			}
			after[calls]++
			if fenceIn(s.inView) == s.record.Fence {
				t.Fatalf("late by %v, seed %v: the late commit is not in the store", lateBy, seed)
			}
		}
		for calls := 1; calls <= want; calls++ {
			if after[calls] == 0 {
				t.Errorf("late by %v: none landed before call %v: %v", lateBy, calls, after)
			}
		}
		if len(after) != want {
			t.Errorf("late by %v: got landings before calls %v, want 1 to %v", lateBy, after, want)
		}
	}
}

// A late write changes nothing if another write came first. It is carried out even if its context
// has ended.
func TestLateWritesAreFenced(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{LateBy: -1, Commit: faults.Mix{Late: faults.Rate{N: 1, M: 2}}})
	inner := storetest.MemoryNames()
	store := faults.View(f, inner)
	commit := func(ctx context.Context, read storetest.NameRecord, id string) storetest.NameRecord {
		stored, _ := store.Commit(ctx, "k", read, storetest.NameRecord{Body: []string{id}})
		return stored
	}
	first := commit(ctx, storetest.NameRecord{}, "first")
	commit(ctx, first, "late")
	second := commit(ctx, first, "second")
	assert.Equal(t, f.Land(), 1)
	if held, _ := inner.Read(ctx, "k"); !slices.Equal(held.Body, []string{"second"}) {
		t.Errorf("got %v, want what overtook the late write", held.Body)
	}
	leaving, cancel := context.WithCancel(ctx)
	commit(leaving, second, "late again")
	cancel()
	f.Land()
	if held, _ := inner.Read(ctx, "k"); !slices.Equal(held.Body, []string{"late again"}) {
		t.Errorf("got %v, want the write of the caller who left", held.Body)
	}
	if n := f.Land(); n != 0 {
		t.Errorf("got %v landings more, want none", n)
	}
}

func TestLateRowsOutliveTheirContext(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{LateBy: -1, Put: faults.Mix{Late: always}})
	inner := storetest.MemoryNameRows()
	leaving, cancel := context.WithCancel(ctx)
	faults.Rows(f, inner).Put(leaving, "k", []string{"a"})
	cancel()
	f.Land()
	if rows, _ := inner.Rows(ctx, "k"); !slices.Equal(rows, []string{"a"}) {
		t.Errorf("got rows %v, want the late one", rows)
	}
}

// No late write is carried out before a call that fails because of an outage or a crash.
func TestLateWritesWaitForTheStore(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{LateBy: 1, Commit: faults.Mix{Late: always}})
	s := newStores(f)
	s.view.Commit(ctx, "k", s.record, storetest.NameRecord{})
	landed := func() bool {
		s.view.Read(ctx, "k")
		return fenceIn(s.inView) != s.record.Fence
	}
	f.Break()
	if landed() {
		t.Error("it landed in an outage")
	}
	f.Heal()
	f.Crash()
	if landed() {
		t.Error("it landed before a call of a crashed process")
	}
	f.Restart()
	if !landed() {
		t.Error("it did not land before the first call that reached the store")
	}
}

// If a late write panics, the next Land carries out the others.
func TestPanickingLateWrite(t *testing.T) {
	t.Parallel()
	f := faults.New(faults.Plan{LateBy: -1, Put: faults.Mix{Late: always}})
	var put []string
	store := faults.Rows(f, puttingStore{storetest.MemoryNameRows(), func(rows []string) []error {
		if rows[0] == "bomb" {
			panic("bomb")
		}
		put = append(put, rows...)
		return make([]error, len(rows))
	}})
	store.Put(ctx, "k", []string{"bomb", "a"})
	assert.Equal(t, assert.Recovered(func() { f.Land() }), "bomb")
	if n := f.Land(); n != 1 || !slices.Equal(put, []string{"a"}) {
		t.Errorf("got %v landings, rows %v", n, put)
	}
}

// A listing that is lost yields some of the keys, and then its error.
func TestLostListingBreaksOff(t *testing.T) {
	t.Parallel()
	inner := storetest.MemoryNames()
	for i := range 20 {
		inner.Commit(ctx, fmt.Sprint(i), storetest.NameRecord{}, storetest.NameRecord{Behind: true})
	}
	lengths := map[int]bool{}
	for seed := range uint64(20) {
		store := faults.View(faults.New(faults.Plan{Seed: seed, List: faults.Mix{Lost: always}}), inner)
		var keys []string
		var last error
		for key, err := range store.PendingKeys(ctx) {
			if last != nil {
				t.Fatal("the listing goes on after its error")
			}
			if last = err; err == nil {
				keys = append(keys, key)
			}
		}
		if !errors.Is(last, faults.ErrLost) || len(keys) == 20 {
			t.Errorf("got %v keys, then %v", len(keys), last)
		}
		lengths[len(keys)] = true
	}
	if len(lengths) < 3 {
		t.Errorf("got listings of lengths %v only", lengths)
	}
	for range faults.View(faults.New(faults.Plan{}), inner).PendingKeys(ctx) {
		break // If the listing went on after this, the loop would panic.
	}
}

// The hook is called for every event. It may call the methods of Faults, because no lock is held.
func TestHookIsToldOfEverything(t *testing.T) {
	t.Parallel()
	var f *faults.Faults
	var events []string
	f = faults.New(faults.Plan{LateBy: 1, Put: faults.Mix{Late: faults.Rate{N: 1, M: 2}}, Hook: func(e faults.Event) {
		events = append(events, fmt.Sprint(e.Op, " ", e.Key, " ", e.Fault, " ", e.Landed))
		f.Heal()
	}})
	s := newStores(f)
	s.rows.Put(ctx, "k", []string{"a", "b"})
	f.Break()
	for range s.rows.PendingKeys(ctx) {
	}
	s.rows.Read(ctx, "k")
	want := []string{
		"put k <nil> false",
		"put k write delayed false",
		"list <nil> down false",
		"read k <nil> false",
		"put k write delayed true",
	}
	assert.EqualSlices(t, events, want)
}

// To refuse a record meets the faults of a clear.
func TestFaultsOfRefusalsAreTrue(t *testing.T) {
	t.Parallel()
	for cause, tt := range map[error]struct {
		mix  faults.Mix
		done bool
	}{
		faults.ErrThrottled: {faults.Mix{Throttle: always}, false},
		faults.ErrLost:      {faults.Mix{Lost: always}, true},
		nil:                 {faults.Mix{}, true},
	} {
		inner := storetest.MemoryNames()
		record, err := inner.Commit(ctx, "k", storetest.NameRecord{}, storetest.NameRecord{Body: []string{"a"}, Behind: true})
		assert.Must(t, err)
		store := faults.Parker(faults.New(faults.Plan{Clear: tt.mix}), inner)
		assert.ErrorIs(t, store.Refuse(ctx, "k", record, backends.Refusal{Tries: 1}), cause)
		if now, _ := inner.Read(ctx, "k"); (now.Refused != nil) != tt.done {
			t.Errorf("%v: got refusal %v, want one: %v", cause, now.Refused, tt.done)
		}
	}
}
