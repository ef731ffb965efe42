package postgres_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// loggingParameters makes the server add a statement's parameters to the context of each error.
func loggingParameters(config *pgxpool.Config) {
	config.ConnConfig.RuntimeParams["log_parameter_max_length_on_error"] = "256"
}

func TestLoggedParametersDoNotMakeAChangedRowInvalid(t *testing.T) {
	t.Parallel()
	call := holdsOn(newCardTable[holdEntry](t, plainHolds+reducingHolds, loggingParameters), commitPaths[0])

	_, err := call(t.Context(), "k", []holdEntry{holdOf("new", 100), captureOf("new", "a", 60), captureOf("new", "b", 60)})
	assert.ErrorContains(t, err, "a trigger has changed a row")
	assert.Equal(t, failure.IsPermanent(err), false)
}

func TestLoggedParametersDoNotHideWhyARowIsLost(t *testing.T) {
	t.Parallel()
	newStockTable(t, plainMovements+skippingSecrets, nil).anotherProcess(loggingParameters).wantLostRow("k")
}

// The index has another name than at first, as it has in each partition.
func TestLoggedParametersDoNotHideADuplicate(t *testing.T) {
	t.Parallel()
	db := newDB(t, loggingParameters)
	run(t, admin, db.In("ALTER INDEX SCHEMA.entry_id RENAME TO entry_id_2"))

	engine := db.Kind("test")
	commit := func() error {
		log := assert.Value(engine.ReadLog(t.Context(), "k", nil))
		entries := []durable.StoredEntry{{Pos: log.Len, ID: "a", Body: []byte("0")}}
		_, _, err := engine.CommitLog(t.Context(), "k", log.Fence, []byte("0"), entries)
		return err
	}

	assert.Must(t, commit())
	assert.ErrorIs(t, commit(), backends.ErrCommitted)
}
