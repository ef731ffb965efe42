package postgres_test

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/postgres/internal/columns"
	"github.com/goferry/goferry/internal/assert"
)

// describeFields replaces the table t by one with the columns k and i and those of ddl, and returns its description.
func describeFields(t *testing.T, db *postgres.DB, ddl string) string {
	t.Helper()
	run(t, admin, db.In("DROP TABLE IF EXISTS SCHEMA.t; CREATE TABLE SCHEMA.t (k int, i int, PRIMARY KEY (k, i), "+ddl+")"))
	return describedTable(t, db.In("SCHEMA.t"))
}

// wantFieldsAsInPgx reads a row in which each of these columns holds its own name.
func wantFieldsAsInPgx[Row any](t *testing.T, db *postgres.DB, matches bool, names ...string) {
	t.Helper()
	description := describeFields(t, db, strings.Join(names, " text, ")+" text")
	run(t, admin, db.In("INSERT INTO SCHEMA.t VALUES (1, 1, '"+strings.Join(names, "', '")+"')"))

	rows, _ := admin.Query(t.Context(), db.In("SELECT "+strings.Join(names, ", ")+" FROM SCHEMA.t"))
	want, err := pgx.CollectOneRow(rows, pgx.RowToStructByName[Row])
	assert.Equal(t, err == nil, matches)

	layout, err := columns.Match(description, "k", "i", reflect.TypeFor[Row]())
	assert.Equal(t, err == nil, matches)
	if err != nil {
		return
	}

	var body []byte
	var got Row
	assert.Must(t, admin.QueryRow(t.Context(), layout.Select("'1'", "'1'")).Scan(nil, &body))
	assert.Must(t, layout.Decode(body, reflect.ValueOf(&got).Elem()))
	assert.DeepEqual(t, got, want)
}

func TestTableMatchesFieldsAsPgxDoes(t *testing.T) {
	t.Parallel()
	type plain struct{ UserID, Größe string }
	type Inner struct{ Deep string }
	type middle struct{ Inner }
	type tagged struct {
		Upper   string `db:"A"`
		Lower   string `db:"a,omitempty"`
		Folded  string `db:"B_C" json:"other"`
		Skipped string `db:"-" json:"-"`
		_       string
	}
	type embedding struct {
		middle     `db:"-"` // The tag of an embedded struct is ignored.
		time.Month `db:"-"`
		Top        string
	}

	db := newDB(t, nil)
	wantFieldsAsInPgx[plain](t, db, true, "größe", "user_id")
	wantFieldsAsInPgx[plain](t, db, true, `"_USER__id"`, `"GRÖßE"`)
	wantFieldsAsInPgx[plain](t, db, false, "größe", `"user id"`)
	wantFieldsAsInPgx[tagged](t, db, true, "a", `"A"`, "b_c")
	wantFieldsAsInPgx[tagged](t, db, false, "a", `"A"`, "bc")
	wantFieldsAsInPgx[tagged](t, db, false, "a", `"A"`, "other")
	wantFieldsAsInPgx[embedding](t, db, true, "top", "deep")
	wantFieldsAsInPgx[struct{ *Inner }](t, db, false, "deep")
	wantFieldsAsInPgx[struct{ *middle }](t, db, false, "deep")
}

// With these, pgx can read a row, but a value would get lost on its way into the table.
func TestTableRefusesFieldsThatWouldGetLost(t *testing.T) {
	t.Parallel()
	type inner struct{ V string }
	type hidden struct {
		inner `json:"-"`
	}
	type twice struct {
		V string
		W string `db:"v"`
	}

	description := describeFields(t, newDB(t, nil), "v text")
	for want, row := range map[string]any{"hides the field V": hidden{}, "W is the second": twice{}, "must be a struct": &inner{}} {
		assert.ErrorContains(t, assert.Err(columns.Match(description, "k", "i", reflect.TypeOf(row))), want)
	}
}

// rowWithField returns an addressable row whose only field, V, is value.
func rowWithField(value any) reflect.Value {
	row := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "V", Type: reflect.TypeOf(value)}})).Elem()
	row.Field(0).Set(reflect.ValueOf(value))
	return row
}

// throughField returns what the column v makes of value.
func throughField(t *testing.T, description string, value any) (any, error) {
	row := rowWithField(value)
	layout, err := columns.Match(description, "k", "i", row.Type())
	if err != nil {
		return nil, err
	}
	body, err := layout.Encode(row)
	if err != nil {
		return nil, err
	}

	var batch pgx.Batch
	batch.Queue(layout.Insert("SELECT '1', '1', $1::bytea"), body)
	batch.Queue(layout.Select("'1'", "'1'")).QueryRow(func(found pgx.Row) error { return found.Scan(nil, &body) })
	batch.Queue(layout.Delete("'1'", "true"))
	if err := admin.SendBatch(t.Context(), &batch).Close(); err != nil {
		return nil, err
	}

	row.SetZero()
	err = layout.Decode(body, row)
	return row.Field(0).Interface(), err
}

// A value that pgx keeps comes back unchanged. Any other that is written can at least be read.
func TestTableKeepsWhatPgxKeeps(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("tries thousands of pairs")
	}

	day := time.Date(2026, 3, 4, 0, 0, 0, 0, time.UTC)
	values := []any{
		"1", "sad", valueLabel("1"), new("1"), new(new(1)), true, 1, int8(1), uint32(1), uint64(1), byte('a'), time.March, float32(1.5), 1.5,
		[]byte("1"), []byte("sixteen bytes..."), valueBlob("1"), valueBlob("sixteen bytes..."), [16]byte{1}, json.RawMessage("1"), json.Number("1"),
		day, &day, time.Date(2000, 1, 1, 2, 3, 4, 0, time.UTC), time.Second,
		netip.MustParseAddr("::1"), netip.MustParsePrefix("10.0.0.0/8"), net.IP{10, 0, 0, 1}, net.HardwareAddr{1, 2, 3, 4, 5, 6},
		[]int{1}, [2]int{1, 2}, [][]int{{1}}, []*int{nil, new(1)}, []string{"sad"}, []any{"sad"}, []valueUUID{{1}}, []valueDecimal{{"1"}},
		[][]byte{[]byte("sixteen bytes...")}, map[string]any{"a": 1.0}, struct{ A int }{1},
		valueUUID{1}, valueDecimal{"1"}, valueDay{2026, 3, 4}, valueMood(1), new(valueCode("ABC")), valueLimit(1),
		sql.NullString{String: "1", Valid: true}, sql.NullInt16{Int16: 1, Valid: true}, sql.NullFloat64{Float64: 1, Valid: true},
		sql.NullBool{Valid: true}, sql.NullTime{Time: day, Valid: true}, sql.Null[valueUUID]{Valid: true},
		pgtype.Int4{Int32: 1, Valid: true}, pgtype.Float8{Float64: 1, Valid: true}, pgtype.Date{Time: day, Valid: true},
		pgtype.Timestamp{Time: day, Valid: true}, pgtype.Point{Valid: true}, pgtype.Bits{Bytes: []byte{128}, Len: 2, Valid: true},
		pgtype.Hstore{"a": nil}, pgtype.FlatArray[int32]{1}, pgtype.Interval{Days: 1, Valid: true},
		pgtype.Range[int32]{Upper: 2, LowerType: pgtype.Inclusive, UpperType: pgtype.Exclusive, Valid: true},
		0, int64(-19_000_000), []int64{-19_000_000, 0}, pgtype.Int8{Int64: 19_000_000, Valid: true}, []pgtype.Int8{{Int64: 19, Valid: true}, {}},
		sql.NullInt64{Int64: 19_000_000, Valid: true}, valueTags{"a": "b"}, &valueTags{"a": "b"},
	}

	db := newDB(t, nil)
	run(t, admin, db.In(valueTypes))
	conn := assert.Value(pgx.Connect(t.Context(), server.ConnString("postgres")))
	defer conn.Close(t.Context())

	const types = `text varchar(20) char(3) "char" bool int2 int8 oid float4 float8 numeric bytea uuid json jsonb xml date time timestamp
		timestamptz interval inet cidr macaddr bit(2) point int4range int[] text[] uuid[] numeric[] SCHEMA.mood SCHEMA.mood[]
		numeric(12,2) numeric(12,2)[]`

	var compared, read int
	for typ := range strings.FieldsSeq(types) {
		description := describeFields(t, db, "v "+typ)
		for _, value := range values {
			got, err := throughField(t, description, value)
			if err == nil {
				read++
			}
			if errors.Is(err, backends.ErrUndecodable) && !isLostInColumn(value, typ) {
				t.Errorf("a %T in %s is written, but cannot be read", value, typ)
			}
			if !pgxKeepsValue(t, conn, db.In(typ), value) {
				continue
			}

			compared++
			if err != nil || !reflect.DeepEqual(got, value) {
				t.Errorf("a %T in %s: got %v and %v, want %v", value, typ, got, err, value)
			}
		}
	}

	if compared < 400 || read < 500 {
		t.Errorf("only %d pairs were compared, and %d read", compared, read)
	}
}

// isLostInColumn lists the pairs in which the text of a Valuer is cut, wrapped or taken for something else, and those
// whose Scanner rejects what its own Valuer gives. pgx reads none of them.
func isLostInColumn(value any, typ string) bool {
	var types []string
	switch value.(type) {
	case valueDay:
		types = []string{"text", "varchar(20)", "bytea", "macaddr"}
	case valueDecimal:
		types = []string{"char(3)", "bool", "cidr"}
	case pgtype.Point:
		types = []string{"int4range"}
	}
	return typ == `"char"` || typ == "xml" || slices.Contains(types, typ)
}

// pgx itself reads only some of these.
func TestTableReadsWholeNumbersExactly(t *testing.T) {
	t.Parallel()
	const large = 1<<62 + 1
	description := describeFields(t, newDB(t, nil), "v numeric(30, 2)")

	for _, value := range []any{int64(-large), pgtype.Int8{Int64: large, Valid: true}, sql.NullInt64{Int64: 100, Valid: true}, new(valueLimit(large))} {
		got, err := throughField(t, description, value)
		assert.NoError(t, err)
		assert.DeepEqual(t, got, value)

		row := rowWithField(value)
		layout := assert.Value(columns.Match(description, "k", "i", row.Type()))
		assert.ErrorIs(t, layout.Decode([]byte("(19.05)"), row), backends.ErrUndecodable)
	}
}

func pgxKeepsValue(t *testing.T, conn *pgx.Conn, typ string, value any) (keeps bool) {
	rows, _ := conn.Query(t.Context(), "SELECT $1::"+typ, value)
	defer rows.Close()

	got := reflect.New(reflect.TypeOf(value))
	assert.Recovered(func() { // Some Scanners panic for a value of another type.
		keeps = rows.Next() && rows.Scan(got.Interface()) == nil && reflect.DeepEqual(got.Elem().Interface(), value)
	})
	return keeps
}

func TestTableRefusesWrongFieldTypes(t *testing.T) {
	t.Parallel()
	tests := map[string][]any{
		"int":           {true, time.Time{}, []int{}, struct{}{}, netip.Addr{}, valueUUID{}, sql.NullTime{}, pgtype.UUID{}, new(true)},
		"text":          {1, time.Time{}, []string{}, map[string]int{}, sql.NullInt64{}, sql.NullTime{}},
		"uuid":          {1, valueDecimal{}, pgtype.Int8{}},
		"timestamptz":   {int64(1), time.Second, valueUUID{}, sql.NullInt64{}},
		"interval":      {1, time.Time{}, sql.NullTime{}},
		"bytea":         {1, "", valueLabel("")},
		"int[]":         {1, []bool{}, []valueUUID{}, sql.NullInt64{}},
		"SCHEMA.mood":   {1, time.March, valueLimit(0)},
		"SCHEMA.mood[]": {[]int{}},
		"SCHEMA.ref[]":  {[]int{}},
	}

	db := newDB(t, nil)
	run(t, admin, db.In(valueTypes))
	for typ, values := range tests {
		description := describeFields(t, db, "v "+typ)
		for _, value := range values {
			_, err := columns.Match(description, "k", "i", rowWithField(value).Type())
			if !strings.Contains(fmt.Sprint(err), "cannot convert") {
				t.Errorf("a %T in %s: got %v, want a refusal", value, typ, err)
			}
		}
	}
}

func TestTableWritesNil(t *testing.T) {
	t.Parallel()
	type row struct {
		Texts    []string        `sql:"text[] NOT NULL"`
		Bytes    []byte          `sql:"bytea NOT NULL"`
		Map      map[string]int  `sql:"jsonb NOT NULL"`
		List     []int           `sql:"jsonb NOT NULL"`
		Raw      json.RawMessage `sql:"jsonb NOT NULL"`
		MaybeRaw json.RawMessage `sql:"jsonb"`
		Levels   []uint8         `sql:"int2[]"`
		UUID     []byte          `sql:"uuid"`
		Any      any             `sql:"jsonb"`
	}

	s := stockTable{t: t, db: open(t, admin, newValueTable[row](t))}
	store := openValueTable[row](t, s.db)
	for name, path := range valuePaths {
		assert.Must(t, assert.Err(submitValues(t.Context(), store, path, name, row{}, "a")))
		assert.Contains(t, s.value("SELECT t FROM SCHEMA.t WHERE k = '"+name+"'"), `,a,{},"\\x",{},[],null,,,,)`)
	}
}

func TestTableQuotesNoBadValue(t *testing.T) {
	t.Parallel()
	const secret, number = "4711471", 4711471
	type row struct {
		Text   string     `sql:"text"`
		Short  string     `sql:"varchar(3)"`
		Shorts []string   `sql:"SCHEMA.short[]"`
		Small  int        `sql:"int2"`
		Price  float64    `sql:"numeric(4, 2)"`
		Enum   *string    `sql:"SCHEMA.mood"`
		UUID   *string    `sql:"uuid"`
		JSON   *string    `sql:"jsonb"`
		Mood   *valueMood `sql:"SCHEMA.mood"`
		Code   valueCode  `sql:"text"`
		RawID  []byte     `sql:"uuid"`
		Grid   [][]int    `sql:"int[]"`
	}
	rows := []row{
		{Text: secret + "\x00"}, {Text: secret + "\xff"}, {Short: secret}, {Shorts: []string{secret}}, {Small: number}, {Price: number},
		{Enum: new(secret)}, {UUID: new(secret)}, {JSON: new("x" + secret)}, {Mood: new(valueMood(number))}, {Code: secret},
		{Grid: [][]int{{1}, {2, number}}}, {Grid: [][]int{{number, 2}, {1}}}, {Grid: [][]int{{}, {number}}}, {RawID: []byte(secret)},
	}

	s := stockTable{t: t, db: open(t, admin, newValueTable[row](t))}
	store := openValueTable[row](t, s.db)
	for i, bad := range rows {
		bad.Code += "ABC"
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			_, err := submitValues(t.Context(), store, inRound, t.Name(), bad, "a")
			wantBadValue(t, err)
			assert.NotContains(t, fmt.Sprint(err), secret)

			_, err = submitValues(t.Context(), store, inTwoWrites, t.Name(), bad, "a")
			assert.Equal(t, err != nil, true)
			assert.NotContains(t, fmt.Sprint(err), secret)
		})
	}
	assert.Equal(t, s.value("SELECT count(*) FROM SCHEMA.t"), "0")
	assert.NotContains(t, s.value("SELECT array_agg(refusal) FROM SCHEMA.record"), secret)

	s.run(`INSERT INTO SCHEMA.t (k, i, "Code") VALUES ('k', 'null', NULL), ('k', 'unreadable', '` + secret + `')`)
	assert.DeepEqual(t, assert.Value(submitValues(t.Context(), store, inRound, "k", row{Small: 1}, "null")).Row, row{})

	_, err := submitValues(t.Context(), store, inRound, "k", row{}, "unreadable")
	assert.ErrorIs(t, err, backends.ErrUndecodable)
	assert.NotContains(t, fmt.Sprint(err), secret)
}
