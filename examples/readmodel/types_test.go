package readmodel

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

const beyondInt = math.MaxInt32 + 1

func checkRedacted(t *testing.T, err error) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), fmt.Sprint(beyondInt)) {
		t.Errorf("got %v, want an error without the value", err)
	}
}

// The statements stand for those of a copy with other columns.
func TestValuesThatPgxCannotConvert(t *testing.T) {
	t.Parallel()
	ctx, table := t.Context(), newTable(t)

	_, outOfRange := table.exec(ctx, "SELECT $1::int[]", []int64{beyondInt})
	assert.ErrorIs(t, outOfRange, backends.ErrInvalid)
	checkRedacted(t, outOfRange)

	_, wrongType := table.exec(ctx, "SELECT $1::uuid[]", []int64{beyondInt})
	assert.Equal(t, failure.IsPermanent(wrongType), false)
	checkRedacted(t, wrongType)

	batch := newBatch()
	batch.Queue("SELECT $1::bigint", beyondInt).Query(appendTo(new([]int32), pgx.RowTo[int32]))
	checkRedacted(t, table.read(ctx, batch))
}

func TestLookupsRecoverFromAWiderColumn(t *testing.T) {
	t.Parallel()
	config := pool.Config()
	config.MaxConns = 1 // Each lookup meets the statement that the first has prepared.
	table := newTableWith(t, config)

	run(t, table, "ALTER TABLE line ALTER cents TYPE int")
	deposit(t, table, "ann", "a")

	run(t, table, "ALTER TABLE line ALTER cents TYPE bigint")
	assert.Equal(t, deposit(t, table, "ann", "a")[0].Result.Duplicate, true)
}
