package postgres_test

import (
	"database/sql"
	"database/sql/driver"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends/postgres/internal/columns"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

const movementsAtNow = plainMovements + "ALTER TABLE SCHEMA.movement ALTER at SET DEFAULT now();"

func movementWithoutTime(id string) movement { return movement{ID: id, Warehouse: 1} }

func TestATableJudgesItsRows_AnUnsetTimeIsABadInput(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, movementsAtNow, nil)

	for key, path := range judgingPaths {
		for _, id := range []string{"of a new key", "of a known key"} {
			_, err := s.on(path).submit(key, movementWithoutTime(id))
			assert.Equal(t, failure.IsBadInput(err), true)
			assert.ErrorContains(t, err, `"at" would get the year 1 in place of its default: set its field, or remove the field`)

			assert.Equal(t, s.on(path).book(key, id).Duplicate, false)
			assert.Equal(t, assert.Value(s.on(path).submit(key, movementWithoutTime(id))).Result.Duplicate, true)
		}
	}
	s.wantNumbered(2 * len(judgingPaths))
}

func TestATableJudgesItsRows_AnUnsetTimeFailsAlone(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, movementsAtNow, nil)
	stock := openOutbox(t, movementsWith(outbox.Config{}), s.store, func(movement) string { return "k" })

	_, errs := stock.SubmitAll(t.Context(), []movement{movementOf("a"), movementWithoutTime("b"), movementOf("c")})
	assert.NoError(t, errs[0])
	assert.Equal(t, failure.IsBadInput(errs[1]), true)
	assert.NoError(t, errs[2])
	assert.Equal(t, s.rows(), "a:1 c:2")
}

// The trigger is created while the table is open.
func TestTableLetsATriggerReplaceAnUnsetTime(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, movementsAtNow, nil)
	s.run(`CREATE FUNCTION SCHEMA.stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at = now(); RETURN NEW; END';
		CREATE TRIGGER stamp BEFORE INSERT ON SCHEMA.movement FOR EACH ROW EXECUTE FUNCTION SCHEMA.stamp()`)

	assert.NoError(t, assert.Value(s.submit("k", movementWithoutTime("a"))).Err)
	assert.Equal(t, s.value("SELECT at > '2000-01-01' FROM SCHEMA.movement"), "true")
}

func TestTableInsertsAWaitingRowWithAnUnsetTime(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, movementsAtNow, nil)

	assert.NoError(t, assert.Value(s.on(inTwoWrites).submit("k", movementWithoutTime("a"))).Err)
	assert.Equal(t, s.rows(), "a:1")
}

// These are times as the models of ORMs have them.
type (
	definedTime  time.Time
	embeddedTime struct{ time.Time }
	optionalTime struct{ time.Time } // Its zero is NULL.
)

func (d definedTime) Value() (driver.Value, error)  { return time.Time(d), nil }
func (e embeddedTime) Value() (driver.Value, error) { return e.Format(time.RFC3339), nil }

func (o optionalTime) Value() (driver.Value, error) {
	return sql.NullTime{Time: o.Time, Valid: !o.IsZero()}.Value()
}

func (*definedTime) Scan(any) error  { return nil }
func (*embeddedTime) Scan(any) error { return nil }
func (*optionalTime) Scan(any) error { return nil }

func TestTableKnowsWhichTimesAreUnset(t *testing.T) {
	t.Parallel()
	const atNow = "timestamptz DEFAULT now()"

	var zero time.Time
	west := zero.In(time.FixedZone("west", -5*60*60))

	tests := []struct {
		column  string
		value   any
		refused bool
	}{
		{atNow, zero, true},
		{atNow, zero.Local(), true},
		{atNow, west, true},
		{atNow, definedTime(west), true},
		{atNow, embeddedTime{}, true},
		{atNow, embeddedTime{west}, true},
		{"timestamp DEFAULT (now() AT TIME ZONE 'utc')", west, true},
		{"timestamptz DEFAULT to_timestamp(extract(epoch FROM now()))", zero, true},
		{"date DEFAULT CURRENT_DATE", zero, true},
		{"date DEFAULT CURRENT_DATE", west, true},
		{"SCHEMA.created", zero, true},

		{atNow, zero.Add(time.Hour), false},
		{atNow, &zero, false},
		{atNow, (*time.Time)(nil), false},
		{atNow, sql.NullTime{}, false},
		{atNow, sql.NullTime{Valid: true}, false},
		{atNow, pgtype.Timestamptz{Valid: true}, false},
		{atNow, optionalTime{}, false},
		{"time DEFAULT LOCALTIME", zero, false},
		{"timestamptz", zero, false},
		{"timestamptz DEFAULT '-infinity'", zero, false},
		{"timestamptz DEFAULT ('0001-01-01'::timestamp AT TIME ZONE 'UTC')", zero, false},
		{"timestamptz DEFAULT to_timestamp(0)", zero, false},
		{"date DEFAULT make_date(1, 1, 1)", zero, false},
	}

	db := newDB(t, nil)
	run(t, admin, db.In("CREATE DOMAIN SCHEMA.created "+atNow))

	for _, test := range tests {
		row := rowWithField(test.value)
		layout := assert.Value(columns.Match(describeFields(t, db, "v "+test.column), "k", "i", row.Type()))

		if err := layout.CheckTimes(row); (err != nil) != test.refused {
			t.Errorf("%#v in %s: got %v, want a refusal %v", test.value, test.column, err, test.refused)
		}
	}
}
