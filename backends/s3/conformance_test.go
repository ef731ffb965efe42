package s3_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// onBoth runs test on the fake and on the server. Its store seals a segment after a few rows.
func onBoth(t *testing.T, test func(t *testing.T, db *s3.DB)) {
	t.Parallel()

	clients := map[string]func(*testing.T) *sdk.Client{
		"fake":   func(*testing.T) *sdk.Client { return fakeClient(newInstantFake().Do) },
		"server": func(t *testing.T) *sdk.Client { return serverClient(serverAddress(t)) },
	}
	for name, client := range clients {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, open(t, client(t), newPrefix()).WithSegmentsOf(fewRows))
		})
	}
}

func TestRecords(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) {
		enginetest.Records(t, db.Kind, enginetest.Options{LargeValue: s3.MaxValueBytes + 1})
	})
}

func TestKindsAreApart(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) { storetest.KindsApart(t, db.Kind) })
}

func TestPagesAndExpiry(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) {
		outboxtest.RowsOnEngines(t, 2, db.Kind)
		outboxtest.Survey(t, db.Kind("survey"))
	})
}

func TestOutboxInOneWrite(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) {
		outboxtest.SimulateMixed(t, 5, db.Kind("mixed"))
		outboxtest.AllOrNothing(t, db.Kind("atomic"), durable.StoredRow{ID: "bad", Body: make([]byte, s3.MaxValueBytes)})
		outboxtest.Refs{Table: outbox.OnEngine[outboxtest.Receipt](db.Kind("refs")), Rounds: 4}.Test(t)
		outboxtest.Format2(t, db.Kind("format"))
	})
}

func TestRowsAreTheIndex_Outbox(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) { outboxtest.OnEngines(t, 3, db.Kind) })
}

func TestOrderAfterALostReply_WithinABatch(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) { ordertest.Outboxes(t, db.Kind("order")) })
}

func TestTheLargestValuesFitTogether(t *testing.T) {
	onBoth(t, func(t *testing.T, db *s3.DB) { storetest.RecordAtTheLimit(t, db.Kind("large"), s3.MaxValueBytes-1) })
}

func TestAnyBytesCanBeANameOfAKeyOrAnID(t *testing.T) {
	names := []string{
		"", ".", "..", "/", "a/../b", "a", "A", "a ", "a+", "%41", "!41", "!!", "\x00", "\xff", "\xfe", "\"\\", "é", "e\u0301",
		strings.Repeat("x", 200), strings.Repeat("x", 201), strings.Repeat("/", 67), strings.Repeat("x", 5000),
	}
	var rows []durable.StoredRow
	for _, id := range names {
		rows = append(rows, durable.StoredRow{ID: id, Body: []byte(id)})
	}

	onBoth(t, func(t *testing.T, db *s3.DB) {
		ctx, kinds := t.Context(), []string{".", "..", "format"}

		for _, kind := range kinds {
			engine := db.Kind(kind)
			for _, key := range names {
				assert.Value(engine.Commit(ctx, key, 0, durable.StoredRecord{Body: []byte(key), Behind: true}))
				assert.Must(t, engine.Put(ctx, key, rows[:10]))
				assert.Must(t, engine.Put(ctx, key, rows))
				assert.EqualSlices(t, assert.Value(engine.Present(ctx, key, names)), names)
			}

			for _, listing := range []durable.Listing{durable.AllKeys, durable.PendingKeys} {
				keys, _, err := engine.List(ctx, listing, "")
				assert.Must(t, err)
				assert.EqualSlices(t, slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(names)))
			}
		}
		assert.EqualSlices(t, assert.Value(db.Kinds(ctx)), kinds)
	})
}

// shared opens handles on one prefix of the server.
type shared struct {
	config  s3.Config
	address string
}

func newShared(t *testing.T) shared {
	config := newPrefix()
	config.Timeout = 2 * time.Second
	return shared{config, serverAddress(t)}
}

func (s shared) kind(t *testing.T, address string) durable.Engine {
	return open(t, serverClient(address), s.config).WithSegmentsOf(fewRows).Kind("test")
}

func TestKitOfAnOutbox(t *testing.T) {
	t.Parallel()
	type table = outbox.Table[outboxtest.Receipt]

	s := newShared(t)
	dial := func(t *testing.T, address string) table {
		return outbox.OnEngine[outboxtest.Receipt](s.kind(t, address))
	}

	kit := sim.ForOutbox(func(t *testing.T) table { return dial(t, s.address) }, outbox.Config{}, outboxtest.ReceiptOf)
	kit.Histories = 20
	kit.SecondHandle = func(t *testing.T, _ table) table { return dial(t, s.address) }
	kit.Reopen = kit.SecondHandle
	kit.Server.Address = func(*testing.T) string { return s.address }
	kit.Server.Dial = dial
	kit.Test(t)
}

// ForViewStore is ForProjected with the pipeline of a bundled store.
func TestKitOfAProjectedWrite(t *testing.T) {
	t.Parallel()
	type views = *storetest.NameViews

	s := newShared(t)
	again := func(t *testing.T) views { return storetest.OfNames(s.kind(t, s.address)) }

	kit := sim.ForViewStore(again, views.View)
	kit.Histories = 20
	kit.Input = func(_ string, n int) string { return sim.AnyBytes(n) }
	kit.SecondHandle = func(t *testing.T, _ views) views { return again(t) }
	kit.Reopen = kit.SecondHandle
	kit.Limit(backends.ErrTooLarge, oneEntryOf(1<<20), oneEntryOf(s3.MaxValueBytes))
	kit.Test(t)
}

func oneEntryOf(size int) func(key string) []string {
	return func(string) []string { return []string{strings.Repeat("x", size)} }
}
