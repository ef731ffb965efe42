package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

const (
	twoStepsWarning    = "postgres: inputs are committed before their rows"
	waitingRowsWarning = "postgres: a table refuses the rows of committed inputs"
)

// bookUnderOpen opens an outbox on table, submits a good movement to the key "k" for each of ids, and closes the outbox.
func bookUnderOpen(t *testing.T, table outbox.Table[movement], ids ...string) {
	t.Helper()
	stock := assert.Value(outbox.Open(movementsWith(outbox.Config{}), table, func(movement) string { return "k" }, outbox.Options{}))

	for _, id := range ids {
		assert.NoError(t, assert.Value(stock.Submit(t.Context(), movementOf(id))).Err)
	}
	assert.NoError(t, stock.Close(t.Context()))
}

// leaveWaiting commits a movement to the key "k" in two steps. Its row waits for this warehouse to exist.
func (s stockTable) leaveWaiting(id string, warehouse int64) {
	s.t.Helper()
	m := movementOf(id)
	m.Warehouse = warehouse

	assert.Equal(s.t, assert.Value(s.submit(outbox.Config{}, "k", m)).Status, projected.Committed)
}

func TestTableWarnsOnceOfTwoSteps(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)

	// The first program creates the key, and the others find it.
	programs := []struct {
		name string
		book func(s stockTable, id string)
	}{
		{"new key", func(s stockTable, id string) { s.book(outbox.Config{}, "k", id) }},
		{"empty Config", func(s stockTable, id string) { s.book(outbox.Config{}, "k", id) }},
		{"wrapped Store", func(s stockTable, id string) { bookUnderOpen(s.t, struct{ outbox.Table[movement] }{s.store}, id) }},
		{"wrapped engine", func(s stockTable, id string) {
			bookUnderOpen(s.t, outbox.OnEngine[movement](struct{ durable.Engine }{s.engine}), id)
		}},
	}

	for _, program := range programs {
		t.Run(program.name, func(t *testing.T) {
			s.t = t
			process := s.anotherProcess(nil)

			first := loggedDuring(func() { program.book(process, program.name) })
			wantOneWarning(t, first, twoStepsWarning, "use outbox.Open", ".movement", "kind=stock")

			assert.Equal(t, loggedDuring(func() { program.book(process, program.name+" again") }), "")
		})
	}
}

// correctCount sets the state of the key "k", with a pipeline whose Config is empty.
func (s stockTable) correctCount(count int) {
	s.t.Helper()
	write := movementsWith(outbox.Config{})

	record := assert.Value(write.Fold.Read(s.store, s.t.Context(), "k"))
	next := record
	next.State = count
	assert.Value(write.Fold.Write(s.store, s.t.Context(), "k", record, next))
}

func TestTableDoesNotWarnOfOneStepOrACorrection(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)

	logged := loggedDuring(func() {
		bookUnderOpen(t, s.store, "a", "b", "a")
		s.correctCount(10)
		bookUnderOpen(t, s.store, "c")
		assert.Equal(t, s.rows(), "a:1 b:2 c:11")

		for key, config := range judgingConfigs {
			s.book(config, key, "a")
			s.book(config, key, "b")
		}
	})
	assert.Equal(t, logged, "")
}

func TestTableDoesNotWarnOfTheTwoStepsOfAnEarlierProgram(t *testing.T) {
	earlier := newStockTable(t, plainMovements, nil)
	earlier.leaveWaiting("a", 8)
	earlier.leaveWaiting("b", 9)

	s := earlier.anotherProcess(nil)
	sweep := func() { _, _ = movementsWith(sharedKeys).Provide(s.store).Resume(t.Context(), "k") }

	assert.Equal(t, loggedDuring(func() { s.correctCount(10) }), "")

	// The sweep stores a record in which the other row still waits.
	s.run("INSERT INTO SCHEMA.warehouse VALUES (8)")
	wantOneWarning(t, loggedDuring(sweep), waitingRowsWarning)
	assert.Equal(t, s.rows(), "a:1")

	// A new input counts even behind that row.
	wantOneWarning(t, loggedDuring(func() { s.leaveWaiting("c", 9) }), twoStepsWarning)
}

func TestTableWarnsOfWaitingRowsApartFromRefusedInputs(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)
	s.book(outbox.Config{}, "k", "a")

	logged := loggedDuring(func() {
		s.leaveWaiting("SECRET 1", 9)
		s.leaveWaiting("SECRET 2", 9)
	})
	wantOneWarning(t, logged, waitingRowsWarning, "remove the cause", "constraint=movement_warehouse_fkey")
	assert.NotContains(t, logged, "bad_input")
	assert.NotContains(t, logged, "SECRET")

	bad := movementOf("b")
	bad.Warehouse = 9
	logged = loggedDuring(func() {
		assert.Equal(t, failure.IsBadInput(assert.Err(s.submit(sharedKeys, "other", bad))), true)
	})
	wantOneWarning(t, logged, "postgres: a table refuses inputs", "bad_input=true")
}
