package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

// writeFailures has the ways in which a write fails if a rival is first. Only a bundled store knows that it has not happened.
var writeFailures = map[string]error{
	"a lost write":        backends.ErrUnknown,
	"a definite conflict": &backends.Error{Class: backends.ErrConflict},
}

// overtakenBy lets one of rivals run in place of each of the first commits of l, which fail with err.
func (l ledger) overtakenBy(err error, rivals ...func()) ledger {
	type record = outbox.Record[Account, Receipt]

	commit := l.write.Fold.Write
	l.write.Fold.Write = func(table outbox.Table[Receipt], ctx context.Context, key string, read, next record) (record, error) {
		if len(rivals) == 0 {
			return commit(table, ctx, key, read, next)
		}

		rivals[0]()
		rivals = rivals[1:]
		return read, err
	}
	return l
}

// withBalance returns a ledger whose key has 100 cents, and whose rejections tell the balance.
func withBalance(t *testing.T, table outbox.Table[Receipt]) ledger {
	l := explaining(t, table, func(a Account, _ Payment) error { return fmt.Errorf("the balance is %d", a.Cents) })
	l.mustCall(Payment{ID: "opening", Cents: 100})
	return l
}

// The rival's order takes 10 cents, and not 80. So the balance is never 20.
func TestARivalsInputWithTheSameIDLeavesNoFalseRejection(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := withBalance(t, newTable())
		rival := func() { l.mustCall(Payment{ID: "order", Cents: -10}, Payment{ID: "other", Cents: -1000}) }

		outcomes := l.overtakenBy(backends.ErrUnknown, rival).mustCall(Payment{ID: "order", Cents: -80}, Payment{ID: "x", Cents: -50})
		assert.NoError(t, outcomes[1].Result.Rejection)
		assert.Equal(t, l.record().State.Cents, 40)
	})
}

func TestARivalsInputWithTheSameIDMisleadsNoSingleCaller(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := withBalance(t, newTable())
		rival := func() { l.mustCall(Payment{ID: "order", Cents: -10}, Payment{ID: "other", Cents: -1000}) }
		o := l.overtakenBy(backends.ErrUnknown, rival).open(lingering)

		arrange.OneBatch(t,
			func() { assert.Value(o.Submit(t.Context(), Payment{ID: "order", Cents: -80})) },
			func() { assert.Value(o.Submit(t.Context(), Payment{ID: "x", Cents: -50})) },
		)
		assert.Equal(t, l.record().State.Cents, 40)
	})
}

// lateLookup is a table that looks up one row after another. between runs once, behind the first.
type lateLookup struct {
	*table
	between func()
}

func (l *lateLookup) Find(ctx context.Context, key string, ids []string) (map[string]Receipt, error) {
	found := map[string]Receipt{}
	for _, id := range slices.Sorted(slices.Values(ids)) {
		if row, ok := assert.Value(l.table.Find(ctx, key, []string{id}))[id]; ok {
			found[id] = row
		}

		between := l.between
		l.between = func() {}
		between()
	}
	return found, nil
}

// No ID has two contents here. The read sees the row of the deposit, but neither its state nor the row of the fee.
func TestARivalsCommitProvesNoReadOfTwoMoments(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		rival := withBalance(t, table)
		fee, deposit := Payment{ID: "a", Cents: -1}, Payment{ID: "b", Cents: 500}

		l := rival
		l.table = &lateLookup{table, func() {
			rival.mustCall(fee, Payment{ID: "other", Cents: -1000})
			rival.mustCall(deposit)
		}}

		outcomes := l.mustCall(deposit, fee, Payment{ID: "x", Cents: -300})
		assert.NoError(t, outcomes[2].Result.Rejection)
		assert.Equal(t, l.record().State.Cents, 299)
	})
}

// The call remembers only the first and the last of its equal writes.
func TestEqualWritesOfACallShareTheirProof(t *testing.T) {
	type record = outbox.Record[Account, Receipt]

	assert.InBubble(t, func(t *testing.T) {
		l := withBalance(t, newTable())

		var delayed []func() (record, error)
		commit := l.write.Fold.Write
		l.write.Fold.Write = func(table outbox.Table[Receipt], ctx context.Context, key string, read, next record) (record, error) {
			delayed = append(delayed, func() (record, error) { return commit(table, ctx, key, read, next) })
			if len(delayed) == 5 {
				assert.Value(delayed[1]())
			}
			return read, backends.ErrUnknown
		}

		assert.ErrorContains(t, l.mustCall(lineA, lineX, lineB)[1].Result.Rejection, "the balance is 20")
	})
}

// These are the lines of a file. From 100 cents, x is rejected at its place, and would be accepted behind b.
var (
	lineA = Payment{ID: "a", Cents: -80}
	lineX = Payment{ID: "x", Cents: -50}
	lineB = Payment{ID: "b", Cents: 100}
	lineC = Payment{ID: "c", Cents: 0}
)

// reader is a process that imports into a key.
type reader struct {
	t     *testing.T
	table *table
	lanes openLedger
}

func (r reader) submit(lines ...Payment) {
	rejectionsOf(r.lanes.SubmitInOrder(r.t.Context(), lines))
}

// reject submits n lines that are rejected, a hundred at a time.
func (r reader) reject(prefix string, n int) {
	lines := make([]Payment, n)
	for i := range lines {
		lines[i] = Payment{ID: fmt.Sprint(prefix, i), Cents: -1000}
	}
	for chunk := range slices.Chunk(lines, 100) {
		r.submit(chunk...)
	}
}

// shrink submits rejected lines, and then lets a write find room for the record's commits, but only for some of those lines.
func (r reader) shrink() {
	r.reject("later", 20)

	r.limitRecord(500)
	r.reject("last", 1)
	r.limitRecord(0)
}

func (r reader) limitRecord(size int) {
	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	r.table.maxRecord = size
}

// idle lets the record's rejections expire.
func (r reader) idle() {
	r.edit(`"version":\d+`, func(field string) string {
		return fmt.Sprint(`"version":`, assert.Value(strconv.Atoi(field[len(`"version":`):]))+10_000)
	})
	assert.Value(r.lanes.Submit(r.t.Context(), Payment{ID: "later"}))
}

func (r reader) edit(pattern string, replace func(string) string) {
	body := regexp.MustCompile(pattern).ReplaceAllStringFunc(r.table.body(), replace)

	r.table.mu.Lock()
	defer r.table.mu.Unlock()
	r.table.records["k"] = []byte(body)
}

// race is a call of SubmitInOrder, whose first writes fail because a rival is first.
type race struct {
	earlierRejections int // The key has so many before the call.
	writeErr          error
	lines             []Payment
	rivals            []func(reader)
}

// run returns the balance at the end, and the answer to x.
func (r race) run(t *testing.T) (cents int, rejection, err error) {
	table := newTable()
	l := newLedger(t, table, outbox.Config{})
	l.mustCall(Payment{ID: "opening", Cents: 100})

	rival := reader{t, table, l.open(lingering)}
	rival.reject("earlier", r.earlierRejections)

	var rivals []func()
	for _, act := range r.rivals {
		rivals = append(rivals, func() { act(rival) })
	}

	outcomes, errs := l.overtakenBy(r.writeErr, rivals...).open(lingering).SubmitInOrder(t.Context(), r.lines)
	x := slices.Index(r.lines, lineX)
	return l.record().State.Cents, outcomes[x].Result.Rejection, errs[x]
}

// inEveryRace runs check for each way in which a write fails, on keys with no, few and many rejections.
func inEveryRace(t *testing.T, name string, lines []Payment, rival func(reader), check func(*testing.T, race)) {
	for failureName, writeErr := range writeFailures {
		for _, earlier := range []int{0, 1, 300} {
			assert.RunInBubble(t, fmt.Sprintf("%s/%s/after %d", name, failureName, earlier), func(t *testing.T) {
				check(t, race{earlierRejections: earlier, writeErr: writeErr, lines: lines, rivals: []func(reader){rival}})
			})
		}
	}
}

func wantRepeatedRejection(t *testing.T, r race) {
	cents, rejection, err := r.run(t)
	assert.NoError(t, err)
	assert.ErrorIs(t, rejection, outboxtest.ErrOverdrawn)
	assert.Equal(t, cents, 120)
}

func wantFailure(t *testing.T, r race) {
	cents, _, err := r.run(t)
	assert.ErrorContains(t, err, "would now be applied behind later ones")
	assert.Equal(t, failure.IsPermanent(err), false)
	assert.Equal(t, failure.IsNotWritten(err), !errors.Is(r.writeErr, backends.ErrUnknown))
	assert.Equal(t, cents, 120)
}

// The rival commits a, x and b, and goes on. The slower reader has the same batch, or has cut the file elsewhere.
func TestTheSlowerOfTwoReadersKeepsTheOrderOrFails(t *testing.T) {
	batches := map[string][]Payment{
		"the same batch":  {lineA, lineX, lineB},
		"a shorter batch": {lineA, lineX},
		"a longer batch":  {lineA, lineX, lineB, lineC},
	}
	tests := map[string]struct {
		goOn  func(reader)
		check func(*testing.T, race)
	}{
		"no later rejection":   {func(reader) {}, wantRepeatedRejection},
		"255 later rejections": {func(r reader) { r.reject("later", 255) }, wantRepeatedRejection},
		"256 later rejections": {func(r reader) { r.reject("later", 256) }, wantFailure},
		"300 later rejections": {func(r reader) { r.reject("later", 300) }, wantFailure},
		"10,000 later writes":  {reader.idle, wantFailure},
		"a full record":        {reader.shrink, wantFailure},
	}

	for batchName, lines := range batches {
		for name, tt := range tests {
			rival := func(r reader) {
				r.submit(lineA, lineX, lineB)
				tt.goOn(r)
			}
			inEveryRace(t, batchName+"/"+name, lines, rival, tt.check)
		}
	}
}

// The second attempt gets the rejection of x from the record, and has only c to write.
func TestTheSlowerReaderFailsIfARepeatedRejectionIsForgotten(t *testing.T) {
	for name, writeErr := range writeFailures {
		assert.RunInBubble(t, name, func(t *testing.T) {
			wantFailure(t, race{writeErr: writeErr, lines: []Payment{lineA, lineX, lineB, lineC}, rivals: []func(reader){
				func(r reader) { r.submit(lineA, lineX, lineB) },
				func(r reader) { r.reject("later", 300) },
			}})
		})
	}
}

// No row can show that the rival has had this batch.
func TestTheSlowerReaderFailsWithABatchOfRejections(t *testing.T) {
	tooMuch := Payment{ID: "too much", Cents: -150}

	for name, writeErr := range writeFailures {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := newTable()
			l := withBalance(t, table)
			faster := reader{t, table, l.open(lingering)}
			slower := l.overtakenBy(writeErr, func() {
				faster.submit(tooMuch, lineB)
				faster.reject("later", 300)
			})

			_, errs := slower.open(lingering).SubmitInOrder(t.Context(), []Payment{tooMuch})
			assert.ErrorContains(t, errs[0], "would now be applied behind later ones")
			assert.Equal(t, l.record().State.Cents, 200)
		})
	}
}

// A deposit comes first, so the retry accepts x. Nobody else has decided that line.
func TestARetryMayAcceptALineThatNoRivalHasRejected(t *testing.T) {
	deposit := Payment{ID: "deposit", Cents: 500}
	rivals := map[string]func(reader){
		"a single caller":                func(r reader) { assert.Value(r.lanes.Submit(r.t.Context(), deposit)) },
		"another file":                   func(r reader) { r.submit(deposit); r.reject("other", 300) },
		"a reader that has not come far": func(r reader) { r.reject("other", 100); r.submit(lineA, deposit) },
	}

	for name, rival := range rivals {
		for _, lines := range [][]Payment{{lineA, lineX, lineC}, {lineA, lineX}} {
			inEveryRace(t, fmt.Sprintf("%s/%d lines", name, len(lines)), lines, rival, func(t *testing.T, r race) {
				cents, rejection, err := r.run(t)
				assert.NoError(t, errors.Join(rejection, err))
				assert.Equal(t, cents, 470)
			})
		}
	}
}

// A retry that has read no rejection has no other sign of the loss.
func TestARecordSaysWhenItHasDroppedRejections(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		r := reader{t, table, newLedger(t, table, outbox.Config{}).open(lingering)}

		r.reject("first", 256)
		assert.NotContains(t, table.body(), `"droppedAt"`)
		r.reject("next", 1)
		assert.Contains(t, table.body(), `"droppedAt":4,`)
	})
}
