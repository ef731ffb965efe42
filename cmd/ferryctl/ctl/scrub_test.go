package ctl_test

import (
	"database/sql"
	"os/exec"
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

func TestErasureSaysWhatABackupKeepsPending(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	orders := assert.Value(goferry.Open(t.Context(), s.db, counting()))
	assert.Value(orders.Submit(t.Context(), "order", "1", 1))
	assert.Must(t, orders.Close(t.Context()))

	other := assert.Value(sql.Open("sqlite", s.path))
	defer other.Close()
	backup := assert.Value(other.Query("SELECT pos FROM entry"))
	backup.Next()

	output := func(command string, args ...string) string {
		out, err := exec.Command("ferryctl", append([]string{command, s.path}, args...)...).Output()
		assert.NoError(t, err)
		return string(out)
	}
	assert.Contains(t, output("trim", "order", "1", "-state-version", "0", "-force"), "\npending: the main file and the -wal file")
	assert.Contains(t, output("delete", "order", "-force"), "\npending: the main file and the -wal file")

	assert.Must(t, backup.Close())
	assert.Equal(t, strings.Contains(output("delete", "order", "-force"), "pending"), false)
}
