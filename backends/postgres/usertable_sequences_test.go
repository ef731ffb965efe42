package postgres_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

const (
	bigintSequence = "CREATE SEQUENCE SCHEMA.movement_nr_seq;"
	addNumber      = "ALTER TABLE SCHEMA.movement ADD nr "
	fromSequence   = " DEFAULT nextval('SCHEMA.movement_nr_seq');"
)

func TestATableJudgesItsRows_AnExhaustedSequenceBlamesNoInput(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		ddl  string
		last int
	}{
		"int":        {bigintSequence + addNumber + "int" + fromSequence, math.MaxInt32},
		"smallint":   {bigintSequence + addNumber + "smallint" + fromSequence, math.MaxInt16},
		"domain":     {bigintSequence + "CREATE DOMAIN SCHEMA.nr AS int" + fromSequence + addNumber + "SCHEMA.nr", math.MaxInt32},
		"descending": {"CREATE SEQUENCE SCHEMA.movement_nr_seq INCREMENT -1;" + addNumber + "int" + fromSequence, math.MinInt32},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, plainMovements+test.ddl, nil)
			s.run(fmt.Sprintf("SELECT setval('SCHEMA.movement_nr_seq', %d, false)", test.last))
			s.on(fromCache).book("k", "last")

			for _, path := range []commitPath{fromCache, withoutRound, inRound} {
				_, err := s.on(path).submit("k", movementOf("next"))
				if failure.IsPermanent(err) || failure.IsBadInput(err) || !failure.IsNotWritten(err) {
					t.Fatalf("got %v, want a transient refusal", err)
				}
				assert.Contains(t, err.Error(), "a sequence may have outgrown")
			}

			s.run("ALTER TABLE SCHEMA.movement ALTER nr TYPE bigint, ALTER nr SET" + fromSequence)
			s.book("k", "next")
			assert.Equal(t, s.rows(), "last:1 next:2")
		})
	}
}

func TestATableJudgesItsRows_ARowThatOverflowsBesideASequenceIsBad(t *testing.T) {
	t.Parallel()
	const generated = "ALTER TABLE SCHEMA.movement ADD scaled int GENERATED ALWAYS AS (warehouse * 2000000000::bigint) STORED;"
	tests := map[string]struct {
		ddl       string
		warehouse int64
	}{
		"own field":           {bigintSequence + addNumber + "int" + fromSequence, math.MaxInt32 + 1},
		"generated, serial":   {generated + addNumber + "serial", 2},
		"generated, smallint": {generated + bigintSequence + addNumber + "smallint" + fromSequence, 2},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			m := movementOf("a")
			m.Warehouse = test.warehouse

			_, err := newStockTable(t, plainMovements+test.ddl, nil).submit("k", m)
			if !failure.IsBadInput(err) {
				t.Errorf("got %v, want a bad input", err)
			}
		})
	}
}
