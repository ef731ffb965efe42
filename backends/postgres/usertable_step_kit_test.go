package postgres_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// wideStockChanges draws large quantities too, and times with nanoseconds and a zone.
func wideStockChanges() *rapid.Generator[StockChange] {
	ids := rapid.StringMatching("[a-z]{1,12}")
	quantities := rapid.OneOf(rapid.IntRange(-5, 5), rapid.IntRange(-1_000_000, 1_000_000))
	zone := time.FixedZone("", -5*60*60)

	return rapid.Custom(func(t *rapid.T) StockChange {
		at := time.Unix(0, rapid.Int64().Draw(t, "nanoseconds")).In(zone)
		return StockChange{SKU: "bolt", ID: ids.Draw(t, "id"), At: at, Quantity: quantities.Draw(t, "quantity")}
	})
}

// testStepOnTable tests the step of ExampleOpenTable on engine, whose database has the product "bolt".
func testStepOnTable(t *testing.T, engine durable.Engine) {
	type record = outbox.Record[Stock, Movement]

	write := inventory
	write.Fold.Write = func(table outbox.Table[Movement], ctx context.Context, key string, read, next record) (record, error) {
		stored, err := inventory.Fold.Write(table, ctx, key, read, next)
		if errors.Is(err, backends.ErrInvalid) {
			return stored, errors.New(err.Error()) // Without its class, a refusal fails the test.
		}
		return stored, err
	}

	kit := sim.ForOutboxStep(write, wideStockChanges())
	kit.Table = outbox.OnEngine[Movement](engine)
	kit.Key = func(int) string {
		deleteTestKey(t, engine, "bolt")
		return "bolt"
	}
	kit.Test(t)
}

// deleteTestKey deletes the state and the rows of key. The kit calls it from a subtest, so it must not call t.Fatal.
func deleteTestKey(t *testing.T, engine durable.Engine, key string) {
	record, err := engine.Read(t.Context(), key)
	if err == nil && record.Fence != 0 {
		err = engine.Delete(t.Context(), key, record.Fence)
	}
	if err != nil {
		t.Error(err)
	}
}

// openInventory creates the tables of ExampleOpenTable, runs the SQL of changes, and opens the movements.
func (d database) openInventory(changes ...string) durable.Engine {
	d.t.Helper()

	run(d.t, d.pool, inventorySchema)
	for _, change := range changes {
		run(d.t, d.pool, change)
	}

	db := open(d.t, d.pool, postgres.Config{})
	return assert.Value(postgres.OpenTable[Movement](d.t.Context(), db, "stock", postgres.Table{Name: "movement", Key: "sku", ID: "id"}))
}

func TestStepOnATypedTable(t *testing.T) {
	t.Parallel()
	testStepOnTable(t, newDatabase(t, "UTF8").openInventory())
}

// The kit has to fail, so it runs in a child process.
func TestStepOnATypedTableWithMistakes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts another server")
	}

	const changesEarlierRows = `CREATE FUNCTION recount() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			UPDATE movement SET on_hand = NEW.on_hand WHERE sku = NEW.sku; RETURN NULL; END $$;
		CREATE TRIGGER recount AFTER INSERT ON movement FOR EACH ROW EXECUTE FUNCTION recount()`

	mistakes := map[string]struct{ change, report string }{
		"rounding": {"ALTER TABLE movement ALTER at TYPE timestamptz(3)", `equal the model.*row\.At`},
		"overflow": {"ALTER TABLE movement ALTER on_hand TYPE smallint", "serves every request.*commit.*on_hand"},
		"check":    {"ALTER TABLE movement ADD CHECK (quantity <> 0)", "serves every request.*commit.*movement_quantity_check"},
		"earlier":  {changesEarlierRows, `equal the model.*row\.OnHand.*a trigger that changes a row`},
	}

	const inChild = "GOFERRY_TEST_STEP_MISTAKES"
	if os.Getenv(inChild) != "" {
		for name, mistake := range mistakes {
			t.Run(name, func(t *testing.T) { testStepOnTable(t, newDatabase(t, "UTF8").openInventory(mistake.change)) })
		}
		return
	}

	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-rapid.seed=1", "-rapid.nofailfile", "-rapid.shrinktime=0s")
	child.Env = append(os.Environ(), inChild+"=1")
	output, err := child.CombinedOutput()
	assert.ErrorContains(t, err, "exit status 1")

	for name, mistake := range mistakes {
		_, rest, _ := strings.Cut(string(output), "/"+name+"/step ")
		report, _, _ := strings.Cut(rest, "--- FAIL")
		assert.Matches(t, report, "(?s)"+mistake.report)
	}
}
