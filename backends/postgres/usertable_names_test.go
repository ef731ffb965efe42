package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

func TestTableKeepsNamesExactlyOrRefusesThem(t *testing.T) {
	t.Parallel()
	const uuid = "09af0000-0000-4000-8000-00000000000f"
	type row struct{ K, I string }

	tests := []struct {
		column        string
		kept, refused []string
	}{
		{"text", []string{"a", "A", "a ", "\u00e9", "e\u0301", "NULL", `'"\{,}$1%`}, []string{"a\x00", "\xff"}},
		{"varchar(3)", []string{"abc", "ab", "ab ", "😀😀😀"}, []string{"abcd", "abc ", "😀😀😀😀"}},
		{"SCHEMA.short", []string{"abc"}, []string{"abcd", "abc "}},
		{"int2", []string{"32767", "-32768", "0", "1"}, []string{"32768", "-32769", "-0", "+1", "01", " 1", "1 ", "1.0", "0x1", "1_0"}},
		{"SCHEMA.amount", []string{"2147483647", "-2147483648"}, []string{"2147483648", "-2147483649"}},
		{"int8", []string{"9223372036854775807", "-9223372036854775808"}, []string{"9223372036854775808", "-9223372036854775809"}},
		{"uuid", []string{uuid}, []string{
			strings.ToUpper(uuid), strings.ReplaceAll(uuid, "-", ""), "{" + uuid + "}", uuid[1:], uuid + "0", "g" + uuid[1:],
			"09af-00000000-4000-8000-00000000000f",
		}},
	}

	db := newDB(t, nil)
	run(t, admin, db.In(valueTypes))
	for _, test := range tests {
		t.Run(test.column, func(t *testing.T) {
			s := stockTable{t: t, db: db}
			s.run(fmt.Sprintf("DROP TABLE IF EXISTS SCHEMA.t; CREATE TABLE SCHEMA.t (k %s, i %[1]s, PRIMARY KEY (k, i))", test.column))
			store := openValueTable[row](t, db)
			good := test.kept[0]

			for _, path := range valuePaths {
				s.run("DELETE FROM SCHEMA.t; DELETE FROM SCHEMA.record WHERE kind = 'values'")
				for i, name := range test.kept {
					assert.Equal(t, assert.Value(submitValues(t.Context(), store, path, name, row{}, good)).Duplicate, false)
					assert.Equal(t, assert.Value(submitValues(t.Context(), store, path, good, row{}, name)).Duplicate, i == 0)
				}
				for _, name := range test.refused {
					wantBadValue(t, assert.Err(submitValues(t.Context(), store, path, name, row{}, good)))
					wantBadValue(t, assert.Err(submitValues(t.Context(), store, path, good, row{}, name)))
				}

				for _, name := range test.kept {
					var found int
					count := db.In("SELECT count(*) FROM SCHEMA.t WHERE k::text = $1 AND i::text = $2 OR k::text = $2 AND i::text = $1")
					assert.Must(t, admin.QueryRow(t.Context(), count, name, good).Scan(&found))
					assert.Equal(t, found, len(map[string]bool{name: true, good: true}))
				}
				assert.Equal(t, s.value("SELECT count(*) FROM SCHEMA.t"), fmt.Sprint(2*len(test.kept)-1))
				assert.Equal(t, s.value("SELECT count(*) FROM SCHEMA.record WHERE kind = 'values'"), fmt.Sprint(len(test.kept)))
			}
		})
	}
}

func wantBadValue(t *testing.T, err error) {
	t.Helper()
	if !failure.IsBadInput(err) {
		t.Errorf("got %v, want a bad input", err)
	}
}

// oddlyNamed has columns with the names of the statements' own aliases and placeholders.
type oddlyNamed struct {
	Own, Key, ID, N, Body, Texts, Source, Stored, Asked, Seq, Found, Kind, Select string

	Schema string `db:"SCHEMA"`
	Salt   string `db:"SALT"`
	Quotes string `db:"a\"b'c\\"`
	Format string `db:"%s %[1]d $1 -- /*"`
}

func TestTableWithOddNames(t *testing.T) {
	t.Parallel()
	const ddl = `CREATE SCHEMA %s; CREATE TYPE %[1]s."SALT's $2 %%" AS ENUM ('q');
		CREATE TABLE %s (own text, key text, id text, n text, body text, texts text, source text, stored text, asked text, seq text,
			found text, kind text, "select" text, "SCHEMA" text, "SALT" text, "a""b'c\" text, "%%s %%[1]d $1 -- /*" text,
			PRIMARY KEY (%s, %s));
		ALTER TABLE %[2]s ALTER "select" TYPE %[1]s."SALT's $2 %%" USING NULL`

	tables := []postgres.Table{
		{Name: "own", Key: "key", ID: "id"},
		{Name: "stored", Key: "id", ID: "key"},
		{Name: "asked", Key: "n", ID: "body"},
		{Name: "source", Key: "own", ID: "texts"},
		{Name: "record", Key: "source", ID: "asked"},
		{Name: "SCHEMA.SELECT_ASKED", Key: "SCHEMA", ID: "SALT"},
		{Name: `"it's" 100%d $1;\`, Key: `a"b'c\`, ID: "%s %[1]d $1 -- /*"},
	}
	row := oddlyNamed{Stored: "$1", Seq: "SCHEMA", Found: "%s", Kind: "'", Select: "q"}
	quote := func(parts ...string) string { return pgx.Identifier(parts).Sanitize() }

	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeSimpleProtocol} {
		db := newDB(t, inMode(mode))
		for i, table := range tables {
			t.Run(mode.String()+"/"+table.Name, func(t *testing.T) {
				schema := fmt.Sprint(table.Name, schemas.Add(1))
				table.Name = quote(schema, table.Name)
				run(t, admin, fmt.Sprintf(ddl, quote(schema), table.Name, quote(table.Key), quote(table.ID)))

				engine, err := postgres.OpenTable[oddlyNamed](t.Context(), db, fmt.Sprint("odd", i), table)
				assert.Must(t, err)
				store := storesOf[oddlyNamed](engine)

				for _, path := range []commitPath{inTwoWrites, fromCache, inRound} {
					for _, ids := range [][]string{{"a"}, {"b"}, {"c", "d"}} {
						result, err := submitValues(t.Context(), store, path, "k", row, ids...)
						assert.Must(t, err)
						assert.Equal(t, result.Duplicate, false)
					}

					got := assert.Value(submitValues(t.Context(), store, path, "k", oddlyNamed{}, "b")).Row
					assert.Equal(t, oddlyNamed{Stored: got.Stored, Seq: got.Seq, Found: got.Found, Kind: got.Kind, Select: got.Select}, row)
					assert.Must(t, engine.Delete(t.Context(), "k", assert.Value(engine.Read(t.Context(), "k")).Fence))
				}
			})
		}
	}
}
