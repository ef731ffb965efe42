package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// Records of two kinds do not affect each other (law Isolation).
func TestKindsDoNotMeet(t *testing.T) {
	t.Parallel()
	storetest.KindsApart(t, open(t, newFile(t), sqlite.Config{}).Kind)
}

func TestCopies(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{})
	storetest.Copies(t, db, db.Kind)
}
