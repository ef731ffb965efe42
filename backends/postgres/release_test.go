package postgres_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
)

func TestReleaseC609059(t *testing.T) {
	t.Parallel()
	config := postgres.Config{Schema: fmt.Sprint("release_", schemas.Add(1))}
	dump := string(must(os.ReadFile("testdata/releases/c609059/dump.sql")))
	// Only the schema is renamed: the data has the word too, in the view goferry:messages.
	run(t, admin, strings.NewReplacer("goferry.", config.Schema+".", "SCHEMA goferry", "SCHEMA "+config.Schema).Replace(dump))
	noError(t, postgres.Migrate(t.Context(), admin, config))
	wantText(t, layout(t, newSchema(t)), layout(t, config))
	db := open(t, admin, config)
	storetest.FixtureRecords(t, db.Kind("default"), "c609059")
	storetest.FixtureService(t, db)
}
