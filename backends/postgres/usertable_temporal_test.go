package postgres_test

import (
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// stay is a row with a period.
type stay struct{ During pgtype.Range[int64] }

func nextStay(night int64, _ string) (int64, stay, error) {
	during := pgtype.Range[int64]{Lower: night, Upper: night + 1, LowerType: pgtype.Inclusive, UpperType: pgtype.Exclusive, Valid: true}
	return night + 1, stay{during}, nil
}

// The catalogs call a key WITHOUT OVERLAPS unique, but ON CONFLICT cannot use it.
func TestTableTakesNoTemporalKeyForItsIndex(t *testing.T) {
	t.Parallel()
	skipBeforeVersion(t, 18)
	run(t, admin, "CREATE EXTENSION IF NOT EXISTS btree_gist")

	const temporal = "UNIQUE (room, id, during WITHOUT OVERLAPS)"
	tests := []struct{ name, keys, advice string }{
		{"alone", temporal, "CREATE UNIQUE INDEX .*"},
		{"beside an index of the ID", temporal + ", UNIQUE (id)", ""},
		{"beside a twin", temporal + " DEFERRABLE, UNIQUE (id, room, during)", ""},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			db := newDB(t, nil)
			run(t, admin, db.In("CREATE TABLE SCHEMA.stay (room text, id text, during int8range NOT NULL, "+test.keys+")"))
			table := postgres.Table{Name: db.In("SCHEMA.stay"), Key: "room", ID: "id"}

			if test.advice != "" {
				_, err := postgres.OpenTable[stay](t.Context(), db, "stays", table)
				if err == nil {
					t.Fatal("the table was opened")
				}
				run(t, admin, regexp.MustCompile(test.advice).FindString(err.Error()))
			}

			engine, err := postgres.OpenTable[stay](t.Context(), db, "stays", table)
			assert.Must(t, err)
			write := outbox.New(identity[string], nextStay, withoutRetries(outbox.Config{})).Provide(outbox.OnEngine[stay](engine))
			for _, isDuplicate := range []bool{false, true} {
				outcomes, err := write.Call(t.Context(), "k", []string{"a", "b"})
				assert.Must(t, err)
				assert.Equal(t, outcomes[1].Result.Duplicate, isDuplicate)
			}
		})
	}

	t.Run("of a tenant", func(t *testing.T) {
		db := newDB(t, nil)
		run(t, admin, db.In("CREATE TABLE SCHEMA.stay (hotel int, room text, id text, during int8range, UNIQUE (hotel, room, during WITHOUT OVERLAPS))"))

		_, err := postgres.OpenTable[stay](t.Context(), db, "stays", postgres.Table{Name: db.In("SCHEMA.stay"), Key: "room", ID: "id"})
		assert.ErrorContains(t, err, `begins with the column "hotel"`)
	})
}
