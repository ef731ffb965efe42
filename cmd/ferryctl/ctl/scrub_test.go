package ctl_test

import (
	"database/sql"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

func TestDeleteFailsWhileABackupKeepsTheData(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	orders := assert.Value(goferry.Open(t.Context(), s.db, counting()))
	assert.Value(orders.Submit(t.Context(), "order", "1", 1))
	assert.Must(t, orders.Close(t.Context()))

	other := assert.Value(sql.Open("sqlite", s.path))
	defer other.Close()
	backup := assert.Value(other.Query("SELECT pos FROM entry"))
	backup.Next()

	assert.ErrorContains(t, s.tryFerryctl("delete", "order", "-force"), "keeps copies")

	assert.Must(t, backup.Close())
	s.ferryctl("delete", "order", "-force")
}
