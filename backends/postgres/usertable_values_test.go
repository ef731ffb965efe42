package postgres_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

// submitValues submits an input for each ID, whose step returns row, and returns the last result.
func submitValues[Row any](
	ctx context.Context, store pathStores[Row], path commitPath, key string, row Row, ids ...string,
) (outbox.Result[Row], error) {
	step := func(count int, _ string) (int, Row, error) { return count + 1, row, nil }
	outcomes, err := outbox.New(func(id string) string { return id }, step, path.config).Provide(store.on(path)).Call(ctx, key, ids)
	if err != nil {
		return outbox.Result[Row]{}, err
	}

	last := outcomes[len(outcomes)-1]
	return last.Result, last.Err
}

const valueTypes = `
	CREATE TYPE SCHEMA.mood AS ENUM ('sad', 'NULL', 'so, "so"');
	CREATE DOMAIN SCHEMA.whole int;
	CREATE DOMAIN SCHEMA.amount SCHEMA.whole NOT NULL;
	CREATE DOMAIN SCHEMA.amounts SCHEMA.amount[];
	CREATE DOMAIN SCHEMA.ref uuid;
	CREATE DOMAIN SCHEMA.short varchar(3);`

// valueFields returns the fields that have the type of their column in the tag sql.
func valueFields[Row any]() (fields []reflect.StructField) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Row]()) {
		if field.Tag.Get("sql") != "" {
			fields = append(fields, field)
		}
	}
	return fields
}

// newValueTable creates the table t for Row, with the further columns k and i, in a new schema.
func newValueTable[Row any](t *testing.T) postgres.Config {
	ddl := valueTypes + "CREATE TABLE SCHEMA.t (k text, i text, PRIMARY KEY (k, i)"
	for _, field := range valueFields[Row]() {
		ddl += fmt.Sprintf(", %q %s", field.Name, field.Tag.Get("sql"))
	}

	config := newSchema(t)
	run(t, admin, open(t, admin, config).In(ddl+")"))
	return config
}

func openValueTable[Row any](t *testing.T, db *postgres.DB) pathStores[Row] {
	t.Helper()
	engine, err := postgres.OpenTable[Row](t.Context(), db, "values", postgres.Table{Name: db.In("SCHEMA.t"), Key: "k", ID: "i"})
	assert.Must(t, err)
	return storesOf[Row](engine)
}

type valueRow struct {
	valueTimes

	Text    string       `sql:"text"`
	Label   valueLabel   `sql:"varchar"`
	Maybe   *string      `sql:"text"`
	Code    valueCode    `sql:"text"`
	Bool    bool         `sql:"bool"`
	Small   int16        `sql:"int2"`
	Big     int64        `sql:"int8"`
	Month   time.Month   `sql:"int8"`
	Limit   valueLimit   `sql:"int8"`
	Amount  int32        `sql:"SCHEMA.amount"`
	Single  float32      `sql:"float4"`
	Double  float64      `sql:"float8"`
	Huge    uint64       `sql:"numeric"`
	Decimal valueDecimal `sql:"numeric"`
	Bytes   []byte       `sql:"bytea"`
	Blob    valueBlob    `sql:"bytea"`
	UUID    valueUUID    `sql:"uuid"`
	Ref     *valueUUID   `sql:"SCHEMA.ref"`
	Addr    netip.Addr   `sql:"inet"`
	Network netip.Prefix `sql:"cidr"`
	Enum    string       `sql:"SCHEMA.mood"`
	Mood    valueMood    `sql:"SCHEMA.mood"`

	Texts   []string     `sql:"text[]"`
	Gaps    []*string    `sql:"text[]"`
	Blobs   [][]byte     `sql:"bytea[]"`
	Codes   []valueCode  `sql:"text[]"`
	Months  []time.Month `sql:"int[]"`
	Grid    [][]int32    `sql:"int[]"`
	Moods   []valueMood  `sql:"SCHEMA.mood[]"`
	Amounts []int32      `sql:"SCHEMA.amounts"`
	Refs    []valueUUID  `sql:"SCHEMA.ref[]"`
	RawRefs [][16]byte   `sql:"SCHEMA.ref[]"`

	Map      map[string]string `sql:"jsonb"`
	Document valueDocument     `sql:"jsonb"`
	JSONText string            `sql:"json"`
	Raw      json.RawMessage   `sql:"jsonb"`

	NullText sql.NullString  `sql:"text"`
	NullInt  sql.Null[int64] `sql:"int8"`
	PgText   pgtype.Text     `sql:"text"`
	PgUUID   pgtype.UUID     `sql:"uuid"`
	Numeric  pgtype.Numeric  `sql:"numeric"`
}

type valueTimes struct {
	At        time.Time               `sql:"timestamptz"`
	Wall      time.Time               `sql:"timestamp"`
	Date      time.Time               `sql:"date"`
	Day       valueDay                `sql:"date"`
	Clock     pgtype.Time             `sql:"time"`
	Times     []time.Time             `sql:"timestamptz[]"`
	NullTime  sql.NullTime            `sql:"timestamptz"`
	Span      pgtype.Range[time.Time] `sql:"tstzrange"`
	Duration  time.Duration           `sql:"interval"`
	Interval  pgtype.Interval         `sql:"interval"`
	Intervals []pgtype.Interval       `sql:"interval[]"`
}

type valueDocument struct {
	Name  string
	Total big.Int // Its methods have pointer receivers.
}

// valueOrZero draws whether value is to be NULL.
func valueOrZero[T any](t *rapid.T, value T) T {
	var zero T
	return rapid.SampledFrom([]T{value, zero}).Draw(t, "nullable")
}

func drawValueSlice[T any](t *rapid.T, element *rapid.Generator[T]) []T {
	return valueOrZero(t, append([]T{}, rapid.SliceOfN(element, 0, 4).Draw(t, "slice")...))
}

func drawValueText(t *rapid.T) string {
	syntax := rapid.SampledFrom([]string{"", "NULL", `"`, `\`, "'", ",", "{", "}", "(", ")", " ", "\n", "$1", "%s", `\x00`, "<", "😀"})
	parts := rapid.SliceOfN(rapid.OneOf(syntax, rapid.String()), 0, 4).Draw(t, "text")
	return strings.ReplaceAll(strings.Join(parts, ""), "\x00", "")
}

func drawValueRow(t *rapid.T) valueRow {
	text := rapid.Custom(drawValueText)
	ids := rapid.Make[valueUUID]()
	moods := rapid.SampledFrom([]valueMood{1, 2, 3})
	blobs := rapid.Custom(func(t *rapid.T) []byte { return drawValueSlice(t, rapid.Byte()) })

	number := rapid.Int64().Draw(t, "number")
	id := ids.Draw(t, "UUID")
	addr := rapid.SampledFrom([]netip.Addr{netip.AddrFrom4([4]byte(id[:])), netip.AddrFrom16(id).Unmap(), {}}).Draw(t, "address")

	return valueRow{
		valueTimes: drawValueTimes(t),

		Text:    drawValueText(t),
		Label:   valueLabel(drawValueText(t)),
		Maybe:   valueOrZero(t, new(drawValueText(t))),
		Code:    valueCode(rapid.StringMatching(`[A-Z]{3}`).Draw(t, "code")),
		Bool:    rapid.Bool().Draw(t, "bool"),
		Small:   rapid.Int16().Draw(t, "small"),
		Big:     number,
		Month:   time.Month(number % 13),
		Limit:   valueLimit(number % 2),
		Amount:  rapid.Int32().Draw(t, "amount"),
		Single:  rapid.Float32().Draw(t, "single"),
		Double:  rapid.Float64().Draw(t, "double"),
		Huge:    rapid.Uint64().Draw(t, "huge"),
		Decimal: valueDecimal{rapid.StringMatching(`-?[1-9]\d{0,30}(\.\d{1,30})?`).Draw(t, "decimal")},
		Bytes:   blobs.Draw(t, "bytes"),
		Blob:    blobs.Draw(t, "blob"),
		UUID:    id,
		Ref:     valueOrZero(t, &id),
		Addr:    addr,
		Network: assert.Value(addr.Prefix(rapid.IntRange(0, 32).Draw(t, "bits"))),
		Enum:    rapid.SampledFrom(valueMoods).Draw(t, "enum"),
		Mood:    moods.Draw(t, "mood"),

		Texts:   drawValueSlice(t, text),
		Gaps:    drawValueSlice(t, rapid.Ptr(text, true)),
		Blobs:   drawValueSlice(t, blobs),
		Codes:   []valueCode{"ABC"},
		Months:  drawValueSlice(t, rapid.Just(time.May)),
		Grid:    drawValueSlice(t, rapid.SliceOfN(rapid.Int32(), 2, 2)),
		Moods:   drawValueSlice(t, moods),
		Amounts: drawValueSlice(t, rapid.Int32()),
		Refs:    drawValueSlice(t, ids),
		RawRefs: drawValueSlice(t, rapid.Make[[16]byte]()),

		Map:      valueOrZero(t, rapid.MapOfN(text, text, 0, 3).Draw(t, "map")),
		Document: valueDocument{Name: drawValueText(t), Total: *big.NewInt(number | 1)},
		JSONText: fmt.Sprintf(`{ "a":  %s }`, assert.Value(json.Marshal(drawValueText(t)))),
		Raw:      fmt.Appendf(nil, "[%d]", number),

		NullText: valueOrZero(t, sql.NullString{String: drawValueText(t), Valid: true}),
		NullInt:  valueOrZero(t, sql.Null[int64]{V: number, Valid: true}),
		PgText:   valueOrZero(t, pgtype.Text{String: drawValueText(t), Valid: true}),
		PgUUID:   valueOrZero(t, pgtype.UUID{Bytes: id, Valid: true}),
		Numeric:  valueOrZero(t, pgtype.Numeric{Int: big.NewInt(number | 1), Exp: rapid.Int32Range(-30, 0).Draw(t, "scale"), Valid: true}),
	}
}

func drawValueTimes(t *rapid.T) valueTimes {
	micros := rapid.Int64Range(time.Time{}.UnixMicro(), time.Date(9999, 12, 30, 0, 0, 0, 0, time.UTC).UnixMicro())
	times := rapid.Map(micros, func(n int64) time.Time { return time.UnixMicro(n).UTC() })
	lengths := rapid.Int64Range(math.MinInt64/1000, math.MaxInt64/1000)
	intervals := rapid.Custom(func(t *rapid.T) pgtype.Interval {
		counts := rapid.Int32Range(-1e6, 1e6)
		return pgtype.Interval{Months: counts.Draw(t, "months"), Days: counts.Draw(t, "days"), Microseconds: lengths.Draw(t, "rest"), Valid: true}
	})

	at := times.Draw(t, "time")
	date := at.Truncate(24 * time.Hour)
	return valueTimes{
		At:        valueOrZero(t, at),
		Wall:      valueOrZero(t, at),
		Date:      valueOrZero(t, date),
		Day:       valueDay{at.Year(), at.Month(), at.Day()},
		Clock:     valueOrZero(t, pgtype.Time{Microseconds: at.Sub(date).Microseconds(), Valid: true}),
		Times:     drawValueSlice(t, times),
		NullTime:  valueOrZero(t, sql.NullTime{Time: at, Valid: true}),
		Span:      pgtype.Range[time.Time]{Lower: at, LowerType: pgtype.Inclusive, UpperType: pgtype.Unbounded, Valid: true},
		Duration:  time.Duration(lengths.Draw(t, "duration")) * time.Microsecond,
		Interval:  valueOrZero(t, intervals.Draw(t, "interval")),
		Intervals: drawValueSlice(t, intervals),
	}
}

// valuesThatSQLSeesOtherwise returns the columns that differ from row, as pgx sends it in the arguments of a plain query.
func valuesThatSQLSeesOtherwise(ctx context.Context, db *postgres.DB, key, id string, row valueRow) (names []string, err error) {
	builtIn := strings.NewReplacer("SCHEMA.mood", "text", "SCHEMA.amounts", "int[]", "SCHEMA.amount", "int", "SCHEMA.ref", "uuid").Replace
	spelledOut := map[string]any{"Code": "#" + string(row.Code), "Codes": "{#ABC}", "Document": assert.Value(json.Marshal(&row.Document))}

	args := []any{key, id}
	var comparisons []string
	for _, field := range valueFields[valueRow]() {
		value, ok := spelledOut[field.Name]
		if !ok {
			value = reflect.ValueOf(row).FieldByIndex(field.Index).Interface()
		}

		args = append(args, value)
		comparisons = append(comparisons, fmt.Sprintf("CASE WHEN %q::text IS DISTINCT FROM $%d::%s::text THEN '%[1]s' END",
			field.Name, len(args), builtIn(field.Tag.Get("sql"))))
	}

	query := "SELECT array_remove(ARRAY[" + strings.Join(comparisons, ", ") + "], NULL) FROM SCHEMA.t WHERE k = $1 AND i = $2"
	err = admin.QueryRow(ctx, db.In(query), args...).Scan(&names)
	return names, err
}

// checkValuesKept writes row on each path.
func checkValuesKept(ctx context.Context, t assert.T, db *postgres.DB, store pathStores[valueRow], key string, row valueRow) {
	sent := row
	sent.At = row.At.In(time.FixedZone("", 5*3600+1800))

	for name, path := range valuePaths {
		assert.Must(t, assert.Err(submitValues(ctx, store, path, key, sent, name)))
		differing, err := valuesThatSQLSeesOtherwise(ctx, db, key, name, row)
		assert.Must(t, err)
		assert.EqualSlices(t, differing, nil)
	}

	for name, path := range valuePaths {
		duplicate, err := submitValues(ctx, store, path, key, valueRow{}, name)
		assert.Must(t, err)

		for _, field := range valueFields[valueRow]() {
			got := reflect.ValueOf(duplicate.Row).FieldByIndex(field.Index).Interface()
			want := reflect.ValueOf(row).FieldByIndex(field.Index).Interface()
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got the %s %#v, want %#v", name, field.Name, got, want)
			}
		}
	}
}

func TestTableKeepsDrawnValues(t *testing.T) {
	t.Parallel()
	db := open(t, newPool(t, server.ConnString("postgres"), nil), newValueTable[valueRow](t))
	store := openValueTable[valueRow](t, db)

	var keys int
	rapid.Check(t, func(t *rapid.T) {
		keys++
		checkValuesKept(t.Context(), t, db, store, fmt.Sprint(keys), drawValueRow(t))
	})
}

// valuesAtRisk returns rows with values whose texts depend on the session.
func valuesAtRisk() []valueRow {
	row := rapid.Custom(drawValueRow).Example(1)
	row.Text = `'); -- $1 "\{,}` + strings.Repeat("long", 1000)
	row.Bytes = []byte{0, '\\', 'a', 255}
	row.Single = math.MaxFloat32
	row.Double = math.Nextafter(0.3, 1)
	row.Date = time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
	row.At = row.Date.Add(time.Microsecond)
	row.Times = []time.Time{{}, row.At}
	row.Interval = pgtype.Interval{Months: -1, Days: 2, Microseconds: 3, Valid: true}
	row.Intervals = []pgtype.Interval{{Days: -1, Microseconds: 1, Valid: true}, {}}

	zeros := valueRow{Code: "ABC", Limit: -1, Decimal: row.Decimal, Enum: "NULL", Mood: 2, Document: row.Document, JSONText: "null", Raw: row.Raw}
	zeros.Codes = row.Codes
	zeros.Day = valueDay{1, 2, 3}
	return []valueRow{row, zeros}
}

func TestTableKeepsValuesInAnySession(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("opens many pools")
	}

	config := newValueTable[valueRow](t)
	pooler := assert.Value(server.Pooler())
	t.Cleanup(func() { pooler.Close() })

	check := func(name, connString string, mode pgx.QueryExecMode, settings map[string]string) {
		t.Run(mode.String()+"/"+name, func(t *testing.T) {
			db := open(t, newPool(t, connString, func(c *pgxpool.Config) {
				c.ConnConfig.DefaultQueryExecMode = mode
				maps.Copy(c.ConnConfig.RuntimeParams, settings)
			}), config)

			store := openValueTable[valueRow](t, db)
			for i, row := range valuesAtRisk() {
				checkValuesKept(t.Context(), t, db, store, fmt.Sprint(t.Name(), i), row)
			}
		})
	}

	sessions := []map[string]string{
		{"DateStyle": "SQL, DMY", "IntervalStyle": "sql_standard", "TimeZone": "America/St_Johns", "array_nulls": "off"},
		{"DateStyle": "German", "IntervalStyle": "iso_8601", "TimeZone": "Asia/Kolkata", "extra_float_digits": "-15"},
	}
	for _, mode := range queryModes {
		for _, settings := range sessions {
			check(settings["IntervalStyle"], server.ConnString("postgres"), mode, settings)
		}

		if !slices.Contains(textModes, mode) { // In those, pgx cannot even read a record in this format.
			check("escape", server.ConnString("postgres"), mode, map[string]string{"bytea_output": "escape"})
		}
		if mode != pgx.QueryExecModeDescribeExec && (mode != pgx.QueryExecModeCacheStatement || pgserver.PoolerPrepares()) {
			check("PgBouncer", pooler.ConnString("postgres"), mode, nil)
		}
	}
}
