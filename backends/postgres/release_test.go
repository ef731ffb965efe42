package postgres_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// fromRelease opens and migrates the dump of a release.
func fromRelease(t *testing.T, release string) *postgres.DB {
	config := postgres.Config{Schema: fmt.Sprint("release_", schemas.Add(1))}
	dump := string(assert.Value(os.ReadFile("testdata/releases/" + release + "/dump.sql")))
	// Only the schema is renamed: the data has the word too, as in the namespace goferry.retention.
	rename := strings.NewReplacer("goferry.retention", "goferry.retention", "goferry.", config.Schema+".", "SCHEMA goferry", "SCHEMA "+config.Schema)
	run(t, admin, rename.Replace(dump))
	assert.Must(t, postgres.Migrate(t.Context(), admin, config))
	assert.Equal(t, layout(t, config), layout(t, newSchema(t)))
	return open(t, admin, config)
}

func TestReleaseC609059(t *testing.T) {
	t.Parallel()
	db := fromRelease(t, "c609059")
	storetest.FixtureRecords(t, db.Kind("default"), "c609059")
	servicetest.ResumeC609059(t, db)
}

func TestRelease39af6d8d(t *testing.T) {
	t.Parallel()
	servicetest.Resume39af6d8d(t, fromRelease(t, "39af6d8d"))
}

func TestRelease9764680b(t *testing.T) {
	t.Parallel()
	servicetest.Resume9764680b(t, fromRelease(t, "9764680b"))
}

func TestRelease6e9a9035(t *testing.T) {
	t.Parallel()
	servicetest.Resume6e9a9035(t, fromRelease(t, "6e9a9035"))
}

func TestReleaseC356395(t *testing.T) {
	t.Parallel()
	servicetest.ResumeC356395(t, fromRelease(t, "c356395"))
}
