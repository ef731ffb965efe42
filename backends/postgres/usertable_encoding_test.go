package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestANewStoreRefusesAnEncodingThatGarblesKeys(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "LATIN1")
	utf8 := open(t, d.pool, postgres.Config{})
	run(t, d.pool, utf8.In(plainMovements))

	for _, setting := range []string{"", " client_encoding=SQL_ASCII"} {
		garbling := open(t, newPool(t, d.address+setting, nil), postgres.Config{})
		assert.ErrorIs(t, assert.Err(openMovements(t.Context(), garbling)), postgres.ErrUnsafe)
	}

	s := stockTable{t: t, store: outbox.OnEngine[movement](assert.Value(openMovements(t.Context(), utf8)))}
	s.book("Zoë", "a")

	var letters int
	assert.Must(t, d.pool.QueryRow(t.Context(), utf8.In("SELECT length(sku) FROM SCHEMA.movement")).Scan(&letters))
	assert.Equal(t, letters, 3)
}

func TestAStoreWithDataKeepsItsEncoding(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "LATIN1")
	db := open(t, newPool(t, d.address, nil), postgres.Config{})
	run(t, d.pool, db.In(plainMovements))

	assert.Must(t, db.Kind("other").Put(t.Context(), "Zoë", []durable.StoredRow{{ID: "a", Body: []byte("{}")}}))
	assert.NoError(t, assert.Err(openMovements(t.Context(), db)))
}
