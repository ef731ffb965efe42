package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/outbox"
)

// The contenders and the figures of the section open-items.
const (
	holdsInState = "in the state"
	holdsInRows  = "NewWithRefs"

	inputBytes = "bytes per input"
	inputTrips = "round trips per input"
)

var openHoldsIn = map[string]int{"10 open holds": 10, "10000 open holds": 10_000}

// openItems measures what the open holds of a key add to the cost of its next input.
var openItems = suite.Section{
	Name:   "open-items",
	Page:   report.Readme,
	Rounds: 3,
	Suites: []suite.Suite{openItemsOn(onPostgres)},
	Summary: func(t *report.Tables, r suite.Result) {
		for _, c := range r.Contenders {
			for _, figure := range []string{inputBytes, inputTrips} {
				t.Row(figure, r.Title()).Set(c, r.Count(c, figure))
			}
		}
	},
}

func openItemsOn(e engine) suite.Suite {
	var workloads []suite.Workload
	for _, name := range []string{"10 open holds", "10000 open holds"} {
		workloads = append(workloads, suite.Workload{Name: name, Contenders: []string{holdsInState, holdsInRows}})
	}
	return e.suite(workloads, measureOpenItems)
}

type (
	// holdOp is a hold or its settlement, and also the row of either.
	holdOp struct {
		Hold    string
		Settles bool
		Cents   int
	}
	card struct {
		Held int
		Open map[string]int `json:",omitempty"`
	}
)

const holdCents = 25

var errNoHold = errors.New("no such hold")

func (op holdOp) id() string {
	if op.Settles {
		return "settle:" + op.Hold
	}
	return op.Hold
}

func (op holdOp) refs() []string {
	if op.Settles {
		return []string{op.Hold}
	}
	return nil
}

func stepOnState(c card, op holdOp) (card, holdOp, error) {
	if c.Open == nil {
		c.Open = map[string]int{}
	}
	if !op.Settles {
		c.Open[op.Hold] = op.Cents
		c.Held += op.Cents
		return c, op, nil
	}

	cents, found := c.Open[op.Hold]
	if !found {
		return c, op, errNoHold
	}
	delete(c.Open, op.Hold)
	c.Held -= cents
	return c, op, nil
}

func stepOnRows(c card, op holdOp, earlier func(string) (holdOp, bool)) (card, holdOp, error) {
	if !op.Settles {
		c.Held += op.Cents
		return c, op, nil
	}

	hold, found := earlier(op.Hold)
	if !found {
		return c, op, errNoHold
	}
	c.Held -= hold.Cents
	return c, op, nil
}

var holdPipelines = map[string]outbox.Pipeline[card, holdOp, holdOp]{
	holdsInState: outbox.New(holdOp.id, stepOnState, outbox.Config{}),
	holdsInRows:  outbox.NewWithRefs(holdOp.id, holdOp.refs, stepOnRows, outbox.Config{}),
}

// cardLedger is one key. Its holds are numbered, and those from oldest up to next are open.
type cardLedger struct {
	box          *outbox.Outbox[card, holdOp, holdOp]
	oldest, next int
}

func measureOpenItems(ctx context.Context, t trial) (_ load.Sample, err error) {
	db, err := t.open(0)
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, db.close()) }()

	box, err := outbox.Open(holdPipelines[t.contender], outbox.OnEngine[holdOp](db.records), func(holdOp) string { return "card" }, outbox.Options{})
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, box.Close(ctx)) }()

	holds, pairs := openHoldsIn[t.workload], 100
	if t.Quick {
		pairs = 10
	}

	ledger := &cardLedger{box: box}
	if err := cmp.Or(ledger.hold(ctx, holds), ledger.turnOver(ctx, 10)); err != nil { // The first calls prepare statements.
		return load.Sample{}, err
	}

	bytes, trips, began := db.traffic(), db.trips(), time.Now()
	if err := ledger.turnOver(ctx, pairs); err != nil {
		return load.Sample{}, err
	}

	inputs := float64(2 * pairs)
	sample := load.Sample{PerSecond: inputs / time.Since(began).Seconds(), Counts: map[string]float64{
		inputBytes: float64(db.traffic()-bytes) / inputs,
		inputTrips: float64(db.trips()-trips) / inputs,
	}}
	return sample, ledger.check(ctx)
}

// hold opens n more holds, in full batches.
func (l *cardLedger) hold(ctx context.Context, n int) error {
	for end := l.next + n; l.next < end; {
		ops := make([]holdOp, min(256, end-l.next))
		for i := range ops {
			ops[i] = holdOp{Hold: holdName(l.next), Cents: holdCents}
			l.next++
		}

		if _, errs := l.box.SubmitAll(ctx, ops); errors.Join(errs...) != nil {
			return errors.Join(errs...)
		}
	}
	return nil
}

// turnOver opens a hold and settles the oldest, n times, one input at a time.
func (l *cardLedger) turnOver(ctx context.Context, n int) error {
	for range n {
		if err := l.hold(ctx, 1); err != nil {
			return err
		}

		outcome, err := l.box.Submit(ctx, holdOp{Hold: holdName(l.oldest), Settles: true})
		if err := cmp.Or(err, outcome.Result.Rejection); err != nil {
			return err
		}
		l.oldest++
	}
	return nil
}

func (l *cardLedger) check(ctx context.Context) error {
	state, err := l.box.State(ctx, "card")
	if want := holdCents * (l.next - l.oldest); err == nil && state.Held != want {
		return fmt.Errorf("%d cents are held, want %d", state.Held, want)
	}
	return err
}

// holdName has the length of a UUID.
func holdName(n int) string { return fmt.Sprintf("%036d", n) }
