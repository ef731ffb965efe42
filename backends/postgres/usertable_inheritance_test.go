package postgres_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// inheritingMovements has two levels of tables below movement. The first adds a column that no row has.
const inheritingMovements = plainMovements + `
	CREATE TABLE SCHEMA.child (site int DEFAULT 9) INHERITS (SCHEMA.movement);
	CREATE TABLE SCHEMA.grandchild () INHERITS (SCHEMA.child);
	CREATE TABLE SCHEMA.unrelated (LIKE SCHEMA.movement);
	CREATE TABLE SCHEMA.reason (note text PRIMARY KEY);`

// TimescaleDB moves a row to an inheriting table without a trigger. Here a trigger has to write it, so the constraints
// are deferred: their errors then have no trigger in their context either.
func TestATableJudgesItsRows_AConstraintOfAnInheritingTableRefusesTheInput(t *testing.T) {
	t.Parallel()
	const onRow, onOwnColumn = "(note) REFERENCES SCHEMA.reason", "(site) REFERENCES SCHEMA.warehouse"
	tests := []struct {
		name, table, foreignKey string
		isBad                   bool
	}{
		{"child", "child", onRow, true},
		{"grandchild", "grandchild", onRow, true},
		{"column of the child", "child", onOwnColumn, false},
		{"column between the levels", "grandchild", onOwnColumn, false},
		{"unrelated table", "unrelated", onRow, false},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			constraint := fmt.Sprintf("ALTER TABLE SCHEMA.%s ADD FOREIGN KEY %s DEFERRABLE INITIALLY DEFERRED;", test.table, test.foreignKey)
			trigger := onSecretNotes("INSERT INTO SCHEMA." + test.table + " SELECT NEW.*")
			s := newStockTable(t, inheritingMovements+constraint+trigger, nil)

			batch := []movement{movementOf("a"), secretMovement("b"), movementOf("c")}
			_, errs := s.withoutRetries().lanesByID().SubmitAll(t.Context(), batch)

			assert.NoError(t, errs[0])
			assert.NoError(t, errs[2])
			assert.Equal(t, failure.IsNotWritten(errs[1]), true)
			assert.Equal(t, failure.IsBadInput(errs[1]), test.isBad)
			assert.Equal(t, s.rows(), "a:1 c:1")
		})
	}
}
