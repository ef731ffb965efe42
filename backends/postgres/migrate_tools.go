package postgres

import (
	"fmt"
	"io/fs"
	"strings"

	"github.com/goferry/goferry/backends/postgres/internal/schema"
)

// GooseFiles returns the migrations for config's Schema and LegacyKind in the format of goose. Pass
// them to goose.NewProvider, or write them to a directory with [os.CopyFS].
//
// Each file is one statement that creates the schema if necessary, and does nothing if [Migrate] or
// another tool has applied it. So the files may be renumbered to fit between the application's own, as
// long as their order is kept. There are no down migrations. Unlike Migrate, a file fails if a table stays
// locked for 4 s; it has then changed nothing, and can be run again.
func GooseFiles(config Config) (fs.FS, error) {
	return toolFiles(config, ".sql", "-- +goose Up\n-- +goose StatementBegin\n", "-- +goose StatementEnd\n")
}

// GolangMigrateFiles returns the files of [GooseFiles] in the format of golang-migrate, for
// iofs.New(files, "."). That tool's option x-multi-statement must be off.
//
// If a file fails on a locked table, the tool marks its version as dirty. Run its command force with the previous version
// before you try again.
func GolangMigrateFiles(config Config) (fs.FS, error) { return toolFiles(config, ".up.sql", "", "") }

// toolFiles checks config, and returns the migrations in the format of a tool.
func toolFiles(config Config, suffix, header, footer string) (fs.FS, error) {
	config, err := config.withDefaults()
	if err == nil && strings.ContainsAny(config.Schema, "$\\\n") {
		err = fmt.Errorf("Config.Schema has a dollar sign, backslash or newline: %q", config.Schema)
	}
	if err != nil {
		return nil, fmt.Errorf("postgres: %w", err)
	}

	return schema.ToolFiles(config.target(), migrationFiles(), suffix, header, footer), nil
}
