package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

func secretMovement(id string) movement {
	m := movementOf(id)
	m.Note = "SECRET"
	return m
}

// onSecretNotes returns the SQL of a trigger that runs body for each secretMovement.
func onSecretNotes(body string) string {
	return `CREATE FUNCTION SCHEMA.react() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ` + body + `; RETURN NEW; END $$;
		CREATE TRIGGER react AFTER INSERT ON SCHEMA.movement FOR EACH ROW WHEN (NEW.note = 'SECRET') EXECUTE FUNCTION SCHEMA.react();`
}

// audited returns the SQL of a table that gets a row of defaults for each secretMovement.
func audited(columns string) string {
	return "CREATE TABLE SCHEMA.audit " + columns + ";" + onSecretNotes("INSERT INTO SCHEMA.audit DEFAULT VALUES")
}

func TestATableJudgesItsRows_ABrokenTriggerBlamesNoInput(t *testing.T) {
	t.Parallel()
	faults := map[string]string{ // The audit table's columns have the names of the row's.
		"lagging sequence":     audited("(id serial PRIMARY KEY)") + "INSERT INTO SCHEMA.audit SELECT generate_series(1, 1000)",
		"required column":      audited("(note text NOT NULL)"),
		"foreign key":          audited("(warehouse int DEFAULT 9 REFERENCES SCHEMA.warehouse)"),
		"deferred foreign key": audited("(warehouse int DEFAULT 9 REFERENCES SCHEMA.warehouse DEFERRABLE INITIALLY DEFERRED)"),
		"setting as a number":  onSecretNotes("PERFORM set_config('app.actor', '', true)::int"),
		"setting as JSON":      onSecretNotes("PERFORM set_config('app.actor', '', true)::json"),
		"missing row":          onSecretNotes("SELECT id INTO STRICT NEW.warehouse FROM SCHEMA.warehouse WHERE id = 9"),
	}

	for name, ddl := range faults {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, movementsByTime+ddl, nil)
			for key, path := range commitPaths {
				batch := []movement{movementOf(fmt.Sprint(key, "a")), secretMovement(fmt.Sprint(key, "b")), movementOf(fmt.Sprint(key, "c"))}
				_, errs := s.on(path).lanesByID().SubmitAll(t.Context(), batch)

				assert.NoError(t, errs[0])
				assert.NoError(t, errs[2])
				if failure.IsPermanent(errs[1]) || !failure.IsNotWritten(errs[1]) {
					t.Errorf("got %v, want a transient refusal", errs[1])
				}
			}

			s.run("DROP FUNCTION SCHEMA.react CASCADE")
			assert.Equal(t, assert.Value(s.submit("0", secretMovement("0b"))).Result.Row.Number, 3)
		})
	}
}

// With the wrapper, the first request has only rows that fail, which must not look like an outage.
func TestTableLetsOnlyTheRowsWaitThatMeetABrokenTrigger(t *testing.T) {
	t.Parallel()
	for _, wrapped := range []bool{false, true} {
		s := newStockTable(t, plainMovements+audited("(note text NOT NULL)"), nil)
		var table outbox.Table[movement] = s.on(inTwoWrites).store
		if wrapped {
			table = struct{ outbox.Table[movement] }{table}
		}
		write := movementsWith(outbox.Config{MaxRequest: 2}).Provide(table)

		batch := []movement{secretMovement("a"), secretMovement("b"), secretMovement("c"), movementOf("d")}
		outcomes := assert.Value(write.Call(t.Context(), "k", batch))
		assert.Equal(t, outcomes[0].Status, projected.Committed)
		s.book("k", "e")
		assert.Equal(t, outcomes[3].Status, projected.Projected)
		assert.Equal(t, s.rows(), "d:4 e:5")

		s.run("ALTER TABLE SCHEMA.audit ALTER note DROP NOT NULL")
		assert.Value(write.Resume(t.Context(), "k"))
		s.wantNumbered(5)
	}
}

// Each of these errors has a context, like that of a broken trigger.
func TestATableJudgesItsRows_ARuleInAFunctionRefusesTheInput(t *testing.T) {
	t.Parallel()
	const parse = "CREATE FUNCTION SCHEMA.parse(text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1::int; END';"
	const alter = "ALTER TABLE SCHEMA.movement "
	tests := []struct{ name, ddl, note string }{
		{"raise", onSecretNotes("RAISE unique_violation USING TABLE = 'used', CONSTRAINT = 'once'"), "SECRET"},
		{"check of another table", audited("(balance int DEFAULT -1 CHECK (balance >= 0))"), "SECRET"},
		{"check of a domain", "CREATE DOMAIN SCHEMA.funds AS int CHECK (VALUE >= 0);" + audited("(balance SCHEMA.funds DEFAULT -1)"), "SECRET"},
		{"function of a check", parse + alter + "ADD CHECK (SCHEMA.parse(note) > 0)", "x"},
		{"function of a column", parse + alter + "ADD parsed int GENERATED ALWAYS AS (SCHEMA.parse(note)) STORED", "x"},
		{"JSON that looks like a trigger", alter + "ALTER note TYPE jsonb USING NULL", `"PL/pgSQL function f() \u0000"`},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			bad := movementOf("a")
			bad.Note = test.note

			_, err := newStockTable(t, plainMovements+test.ddl, nil).submit("k", bad)
			if !failure.IsBadInput(err) {
				t.Errorf("got %v, want a bad input", err)
			}
		})
	}
}

func TestTableQuotesNoNameThatATriggerHasBuilt(t *testing.T) {
	t.Parallel()
	tests := map[string]string{ // Each body has a text that its error must keep.
		"EXECUTE format('TABLE %I', NEW.note)":                               "42P01",
		"PERFORM nextval(quote_ident(NEW.note))":                             "42P01",
		"PERFORM nextval(quote_ident(NEW.note) || '.a.b')":                   "0A000",
		"PERFORM query_to_xml(format('TABLE %I', NEW.note), 't', 't', '')":   "42P01",
		"EXECUTE format('DO %L', format('BEGIN PERFORM %I; END', NEW.note))": "42703",
		"INSERT INTO audit_trail VALUES (1)":                                 "audit_trail",
	}

	for body, kept := range tests {
		s := newStockTable(t, plainMovements+onSecretNotes(body), nil)
		_, err := s.withoutRetries().submit("k", secretMovement("a"))

		assert.Contains(t, fmt.Sprint(err), kept)
		if strings.Contains(fmt.Sprint(err), "SECRET") {
			t.Errorf("%s: got %v, want no value", body, err)
		}
	}
}
