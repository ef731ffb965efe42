package apitest_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// variant is the store of rosters with some functions replaced. It has rows unless project is set.
type variant struct {
	send    func(context.Context, func()) error
	read    func(*bucket, context.Context, string) (roster, error)
	step    func(roster, string) (roster, int, bool)
	write   func(*bucket, context.Context, string, roster, roster) (roster, error)
	missing func(*bucket, context.Context, string, roster) ([]string, error)
	put     func(*bucket, context.Context, string, []string) []error
	clear   func(*bucket, context.Context, string, roster) error
	project func(*bucket, context.Context, string, roster) error
}

// variantHistories keeps the tests cheap. No mistake needs the simulation to be found.
const variantHistories = 30

func (v variant) withDefaults() variant {
	if v.send == nil {
		v.send = sendUnlessEnded
	}
	if v.read == nil {
		v.read = readRoster
	}
	if v.step == nil {
		v.step = enrol
	}
	if v.write == nil {
		v.write = writeRoster
	}
	if v.missing == nil {
		v.missing = missingRows
	}
	if v.put == nil {
		v.put = putRows
	}
	if v.clear == nil {
		v.clear = clearFlag
	}
	return v
}

func (v variant) kit() *sim.Kit[*bucket, *backends.Error, string, string, string, roster, int] {
	v = v.withDefaults()
	commit := fold.New[*backends.Error](nameID, v.read, v.step, v.write, schedule.Stop())
	kit := sim.ForRows(commit, roster.pending, roster.rows, v.missing, v.put, v.clear)
	kit.View = readRows
	if v.project != nil {
		kit = sim.ForProjected(projected.WholeRecord(commit, roster.pending, v.project))
		kit.View = readWhole
	}

	fillIn(kit)
	kit.Open = func(*testing.T) *bucket {
		b := newBucket()
		b.send = v.send
		return b
	}
	kit.Log = func(r roster) []string { return r.Names }
	kit.PendingKeys = pendingRosters
	return kit
}

func (v variant) test(t *testing.T) { v.kit().Test(t) }

func fillIn[S, O any](kit *sim.Kit[*bucket, *backends.Error, string, string, string, S, O]) {
	kit.Open = func(*testing.T) *bucket { return newBucket() }
	kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
	kit.Key = sim.AnyText
	kit.Input = func(_ string, n int) string { return sim.AnyText(n) }
	kit.VirtualTime, kit.Histories = true, variantHistories
}

// wholeView is the prefix of the keys of views that are one object.
const wholeView = "\x00view/"

func readWhole(b *bucket, ctx context.Context, key string) ([]string, error) {
	view, err := readRoster(b, ctx, wholeView+key)
	return view.Names, err
}

func writeWhole(b *bucket, ctx context.Context, key string, r roster) error {
	view, err := readRoster(b, ctx, wholeView+key)
	if err == nil && len(view.Names) < len(r.Names) {
		_, err = writeRoster(b, ctx, wholeView+key, view, roster{Names: r.Names})
	}
	return err
}

func projectWhole(b *bucket, ctx context.Context, key string, r roster) error {
	if err := writeWhole(b, ctx, key, r); err != nil {
		return err
	}
	return partlyWritten(clearFlag(b, ctx, key, r))
}

// partlyWritten keeps a conflict from saying that nothing was written.
func partlyWritten(err error) error {
	if err == nil {
		return nil
	}
	return &backends.Error{Op: "project", Class: backends.ErrUnknown}
}

// account is a record with state beside its IDs.
type account struct {
	Recent fold.Recent[string, int]
	Total  any // an int after a step, and a float64 after a read

	revision  int
	sinceRead int    // deliberately not stored
	hook      func() // makes the record and the result impossible to compare
}

// testAccounts tests a store whose state and results change when a record is stored and read again.
func testAccounts(window int) func(*testing.T) {
	read := func(b *bucket, ctx context.Context, key string) (account, error) {
		found, err := b.Get(ctx, "records", key)
		if errors.Is(err, errNotFound) {
			return account{}, nil
		}
		a := account{revision: found.revision, hook: func() {}}
		if err == nil {
			err = json.Unmarshal([]byte(found.value), &a)
		}
		return a, err
	}
	step := func(a account, id string) (account, account, bool) {
		if _, found := a.Recent.Find(id); found {
			return a, a, false
		}
		a.sinceRead++
		a.Total = len(id)
		a.Recent = a.Recent.Add(id, a.sinceRead, window)
		return a, a, true
	}
	write := func(b *bucket, ctx context.Context, key string, read, next account) (account, error) {
		value, err := json.Marshal(next)
		if err != nil {
			return account{}, err
		}
		next.revision = read.revision + 1
		return next, b.Update(ctx, "records", key, string(value), read.revision)
	}

	kit := sim.ForFold(fold.New[*backends.Error](nameID, read, step, write, schedule.Stop()))
	fillIn(kit)
	kit.Log = func(a account) []string { return a.Recent.IDs() }
	return kit.Test
}

type (
	nameLog   = backends.Log[int, string, string]
	nameEntry = backends.At[string, string]
)

// logVariant is a store of logs whose results pass through the functions that are set. With put, its view is in a bucket.
type logVariant struct {
	backends.LogStore[string, int, string, string]
	rows *bucket

	read, readFor func(nameLog, error) (nameLog, error)
	entry         func(nameEntry, error) (at nameEntry, ok bool)
	put           func(*bucket, context.Context, string, []string) []error
}

func (v logVariant) Read(ctx context.Context, key string) (nameLog, error) {
	if v.read == nil {
		return v.LogStore.Read(ctx, key)
	}
	return v.read(v.LogStore.Read(ctx, key))
}

func (v logVariant) ReadFor(ctx context.Context, key string, ids []string) (nameLog, error) {
	if v.readFor == nil {
		return v.LogStore.ReadFor(ctx, key, ids)
	}
	return v.readFor(v.LogStore.ReadFor(ctx, key, ids))
}

func (v logVariant) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[nameEntry, error] {
	if v.entry == nil {
		return v.LogStore.Entries(ctx, key, from, to)
	}
	return func(yield func(nameEntry, error) bool) {
		for at, err := range v.LogStore.Entries(ctx, key, from, to) {
			if at, ok := v.entry(at, err); !ok || !yield(at, err) {
				return
			}
		}
	}
}

func (v logVariant) putEntries(ctx context.Context, key string, entries []nameEntry) []error {
	var names []string
	for _, at := range entries {
		names = append(names, at.ID)
	}
	return v.put(v.rows, ctx, key, names)
}

func (v logVariant) shown(ctx context.Context, key string) ([]string, error) {
	return readRows(v.rows, ctx, key)
}

func (v logVariant) test(t *testing.T) {
	open := func(*testing.T) *logVariant {
		store := v
		store.LogStore = memory.NewLog[string, int, string, string]()
		store.rows = newBucket()
		return &store
	}

	kit := sim.ForLogStore(open)
	if v.put != nil {
		kit = sim.ForLogView(open, projected.Tail("rows", (*logVariant).putEntries), (*logVariant).shown)
	}
	kit.VirtualTime, kit.Histories = true, variantHistories
	kit.Test(t)
}
