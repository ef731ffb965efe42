package service_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
)

func instrumented(do func(service.Pipeline)) option {
	return func(d *service.Definition) {
		d.Instrument = func(p service.Pipeline) (func() error, error) {
			do(p)
			return nil, nil
		}
	}
}

func TestThePipelineHasTheLagAndTheSweeperOfEachView(t *testing.T) {
	run(t, func(db *database) {
		var p service.Pipeline
		var broken inbox
		broken.failFrom(0)
		views := withViews(broken.subscription("mail"), service.BatchSubscription("index", new(inbox).handle), new(inbox).awaited("table"))
		b := db.open(withRoutes("pay"), views, instrumented(func(given service.Pipeline) { p = given }))
		b.apply("a", change{Add: 1})
		sleep(time.Second)

		assert.Equal(db, p.Name, bankName)
		assert.Equal(db, p.Sharing == nil, true)

		concurrency := map[string]int{
			envelope.MessagesView: 256, "goferry:route:pay": 256, envelope.TimersView: 64, "mail": 64, "index": 256, "table": 64,
		}
		assert.EqualSlices(db, slices.Sorted(maps.Keys(p.Sweepers)), slices.Sorted(maps.Keys(concurrency)))
		assert.EqualSlices(db, slices.Sorted(maps.Keys(p.Lags)), slices.Sorted(maps.Keys(concurrency)))

		for view, sweeper := range p.Sweepers {
			assert.Equal(db, sweeper.Concurrency, concurrency[view])
			assert.Equal(db, sweeper.Isolate, true)

			lag, err := p.Lags[view](db.Context())
			assert.Must(db, err)
			assert.Equal(db, lag.Pending > 0, view == "mail")
		}
	})
}

func TestThePipelineObservesTheLanesAndTheDatabase(t *testing.T) {
	run(t, func(db *database) {
		var batches, weight atomic.Int64
		observer := ferry.Observer{BatchEnded: func(_ context.Context, batch ferry.Batch, _ error) {
			batches.Add(1)
			weight.Store(int64(batch.Weight))
		}}

		var p service.Pipeline
		db.wrap = func(e engine) durable.Kind { return reporting{engine: e} }
		b := db.open(func(d *service.Definition) { d.Lanes.Observer = observer }, instrumented(func(given service.Pipeline) {
			p = given
			p.Observe(observer)
			assert.DeepEqual(db, p.Stats(), ferry.Stats[string]{})
		}))

		release := db.hold("a")
		background(func() error { return assert.Err(b.submit("a", "1", change{Add: 1})) })
		assert.Equal(db, p.Stats().InFlight, 1)

		release()
		assert.Equal(db, batches.Load(), 2)
		assert.Equal(db, weight.Load(), int64(len(`{"Add":1}`)))
		assert.Equal(db, p.Sharing().Writes, 7)
	})
}

func TestTheErrorsOfInstrumentFailOpenAndClose(t *testing.T) {
	run(t, func(db *database) {
		_, err := db.tryOpen(func(d *service.Definition) {
			d.Instrument = func(service.Pipeline) (func() error, error) { return nil, errBroken }
		})
		assert.ErrorIs(db, err, errBroken)

		stops := 0
		stop := func() error {
			stops++
			return errBroken
		}
		b := db.open(func(d *service.Definition) {
			d.Instrument = func(service.Pipeline) (func() error, error) { return stop, nil }
		})

		for range 2 {
			assert.ErrorIs(db, b.Close(db.Context()), errBroken)
		}
		assert.Equal(db, stops, 1)
	})
}

func TestEachResultOfACallerIsCountedOnce(t *testing.T) {
	run(t, func(db *database) {
		var p service.Pipeline
		b := db.open(instrumented(func(given service.Pipeline) { p = given }))
		countsAfter := func(id string, c change) [3]uint64 {
			_, _ = b.submit("a", id, c) // The counts show the outcome.
			accepted, rejected, duplicate := p.Commands()
			return [3]uint64{accepted, rejected, duplicate}
		}

		assert.Equal(db, countsAfter("1", change{Add: 1}), [3]uint64{1, 0, 0})
		assert.Equal(db, countsAfter("1", change{Add: 1}), [3]uint64{1, 0, 1})
		assert.Equal(db, countsAfter("1", change{Add: 1}), [3]uint64{1, 0, 2})
		assert.Equal(db, countsAfter("2", change{Add: -9}), [3]uint64{1, 1, 2})

		db.loseResponse()
		assert.Equal(db, countsAfter("3", change{Add: 1}), [3]uint64{2, 1, 2})

		// A mismatch, a failure and a delivery do not count.
		assert.Must(db, assert.Err(b.deliver(message("a", "m", 1))))
		assert.Equal(db, countsAfter("3", change{Add: 2}), [3]uint64{2, 1, 2})
		assert.Equal(db, countsAfter("4", change{Note: "fail"}), [3]uint64{2, 1, 2})

		b.trim("a", 1)
		assert.Equal(db, countsAfter("1", change{Add: 1}), [3]uint64{2, 1, 3})
	})
}

func TestADuplicateThatLosesARaceForItsOffsetIsCountedAsOne(t *testing.T) {
	run(t, func(db *database) {
		var p service.Pipeline
		b, other := db.open(instrumented(func(given service.Pipeline) { p = given })), db.open()
		db.once(bankName, opCommit, func() error {
			time.Sleep(time.Millisecond)
			return assert.Err(other.submit("a", "1", change{Add: 1}))
		})
		assert.Must(db, assert.Err(b.submit("a", "1", change{Add: 1})))

		accepted, _, duplicate := p.Commands()
		assert.EqualSlices(db, []uint64{accepted, duplicate}, []uint64{0, 1})
	})
}

func TestASlowBatchIsLoggedAtMostOnceInTenSeconds(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		loggedAfter := func(d time.Duration) int {
			db.once(bankName, opCommit, func() error {
				time.Sleep(d)
				return nil
			})
			b.apply("a", change{Add: 1})
			return db.logged(`msg="batch slow" service=bank key=a`)
		}

		assert.Equal(db, loggedAfter(time.Second), 0)
		assert.Equal(db, loggedAfter(time.Second+1), 1)
		assert.Equal(db, loggedAfter(8*time.Second), 1)
		assert.Equal(db, loggedAfter(2*time.Second), 2)
	})
}

func (b bank) submitWith(metadata map[string]string, id string, c change) error {
	return assert.Err(b.SubmitRequest(b.db.Context(), service.Request{Key: "a", ID: id, Command: c, Metadata: metadata}))
}

func TestMessagesAndCompensationsInheritTheMetadata(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withMessages)
		metadata := map[string]string{"user": "ann"}
		assert.Must(db, b.submitWith(metadata, "1", change{Add: 3, Peer: "b"}))
		sleep(0)

		rows := slices.Concat(db.rows("a"), db.rows("b"))
		assert.Equal(db, len(rows), 3)
		for _, row := range rows {
			assert.DeepEqual(db, service.DecodeMetadata(row.Entry.Metadata), metadata)
		}

		assert.Must(db, b.submitWith(map[string]string{}, "2", change{}))
		assert.Equal(db, db.lastRow("a").Entry.Metadata, "")
		assert.DeepEqual(db, service.DecodeMetadata(""), map[string]string(nil))
	})
}

// largestMetadata has the most bytes that a request may have.
var largestMetadata = map[string]string{"a": strings.Repeat("x", 4096-len(`{"a":""}`))}

func TestMetadataMustBeSmallAndValidText(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		assert.NoError(db, b.submitWith(largestMetadata, "1", change{}))
		assert.ErrorIs(db, b.submitWith(map[string]string{"ab": largestMetadata["a"]}, "2", change{}), backends.ErrTooLarge)

		for _, invalid := range []map[string]string{{"": "x"}, {"\xff": "x"}, {"a": "\xff"}} {
			assert.ErrorIs(db, b.submitWith(invalid, "2", change{}), service.ErrInvalid)
		}
	})
}

func TestATracerAddsMetadataButNeverOverridesOrFailsARequest(t *testing.T) {
	for name, test := range map[string]struct{ traced, own, want map[string]string }{
		"combined":  {map[string]string{"a": "1", "b": "1"}, map[string]string{"b": "2"}, map[string]string{"a": "1", "b": "2"}},
		"no values": {nil, map[string]string{"b": "2"}, map[string]string{"b": "2"}},
		"too large": {map[string]string{"b": "1"}, largestMetadata, largestMetadata},
	} {
		runCase(t, name, func(db *database) {
			traced := maps.Clone(test.traced)
			tracer := service.Tracer{Metadata: func(context.Context) map[string]string { return traced }}
			b := db.open(instrumented(func(p service.Pipeline) { p.Trace(tracer) }))

			assert.Must(db, b.submitWith(test.own, "1", change{}))
			assert.DeepEqual(db, service.DecodeMetadata(db.lastRow("a").Entry.Metadata), test.want)
			assert.DeepEqual(db, traced, test.traced)
		})
	}
}

func TestATracerSeesEachDeliveryWithItsMetadataAndItsEnd(t *testing.T) {
	run(t, func(db *database) {
		var view string
		var metadata []map[string]string
		var ends []error
		tracer := service.Tracer{Deliver: func(ctx context.Context, name string, all []map[string]string) (context.Context, func(error)) {
			view, metadata = name, all
			return context.WithValue(ctx, callerKey{}, "traced"), func(err error) { ends = append(ends, err) }
		}}
		b := db.open(instrumented(func(p service.Pipeline) { p.Trace(tracer) }))

		second := message("a", "2", 1)
		second.Metadata = `{"user":"ann"}`
		assert.Must(db, assert.Err(b.deliver(message("a", "1", 1), second)))
		assert.Equal(db, view, envelope.MessagesView)
		assert.DeepEqual(db, metadata, []map[string]string{nil, {"user": "ann"}})

		err := service.Traced(db.Context(), b.Model(), "mail", nil, maps.Clone[map[string]string], func(ctx context.Context) error {
			panic(ctx.Value(callerKey{}))
		})
		assert.ErrorContains(db, err, "traced")
		wantErrors(db, ends, nil, err)
	})
}
