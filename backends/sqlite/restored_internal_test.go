package sqlite

import (
	"database/sql"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Otherwise an older release would take the dump of a newer one for its own.
func TestRestoredDumps_EveryMigrationChangesATable(t *testing.T) {
	t.Parallel()

	for version := 1; version < len(migrations); version++ {
		before, err := definitionsOf(t.Context(), strings.Join(migrations[:version], ""))
		assert.Must(t, err)

		after, err := definitionsOf(t.Context(), strings.Join(migrations[:version+1], ""))
		assert.Must(t, err)

		if !slices.ContainsFunc(before.missingFrom(after), isTable) {
			t.Errorf("the migration from version %d changes no existing table", version)
		}
	}
}

func TestUniqueIndexes_EachIsListed(t *testing.T) {
	t.Parallel()

	db, err := sql.Open("sqlite", ":memory:")
	assert.Must(t, err)
	defer db.Close()

	db.SetMaxOpenConns(1)
	assert.Must(t, assert.Err(db.Exec(strings.Join(migrations, ""))))

	var created int
	assert.Must(t, db.QueryRow(`SELECT count(*) FROM sqlite_schema AS t, pragma_index_list(t.name) AS list WHERE list."unique"`).Scan(&created))

	assert.Equal(t, len(uniqueIndexes), created)
	assert.NoError(t, checkIndexes(t.Context(), db, len(migrations)))
}
