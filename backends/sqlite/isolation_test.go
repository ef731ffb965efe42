package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/isolation"
)

func TestL89Isolation(t *testing.T) {
	t.Parallel()
	slow(t)
	isolation.Run(t, isolation.Store{
		Open:    func(t *testing.T) goferry.DB { return open(t, newFile(t), sqlite.Config{}) },
		TxViews: map[string]func(isolation.Hold) goferry.View[isolation.Command]{"Tx": isolation.TxView[*sqlite.Tx]},
	})
}
