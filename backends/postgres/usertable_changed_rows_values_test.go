package postgres_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// alteredRow has values that their columns round, pad or reformat, and types without an equality.
type alteredRow struct {
	Rounded, Tax float64
	Rates        []float64
	Single       float64
	Price        json.Number
	At, Local    time.Time
	Lasts        time.Duration
	Code, Label  string
	Raw, Binary  json.RawMessage
	Terms        struct{ Limit int }
	Place, Mood  string
	Bytes        []byte
	Tags         []*string
	Absent       *int
	Count        int
}

const alteredColumns = `
	CREATE DOMAIN SCHEMA.rate AS numeric(5, 1);
	CREATE TYPE SCHEMA.mood AS ENUM ('calm');
	CREATE TABLE SCHEMA.card (
		account text, id text, rounded numeric(12, 2), tax SCHEMA.rate, rates numeric(5, 1)[], single real, price money,
		at timestamptz(3), local timestamp(0), lasts interval second(0), code char(5), label varchar(3),
		raw json, "binary" jsonb, terms jsonb, place point, mood SCHEMA.mood, bytes bytea, tags text[], absent int, count int,
		serial bigserial, PRIMARY KEY (account, id)
	);`

func newAlteredRow() alteredRow {
	at := time.Date(2026, 3, 4, 5, 6, 7, 987_654_321, time.FixedZone("", -5*60*60))

	return alteredRow{
		Rounded: 1.23456, Tax: 0.19, Rates: []float64{1.26, 2}, Single: 0.1234567890123, Price: "12.345",
		At: at, Local: at, Lasts: 1500 * time.Millisecond, Code: "ab", Label: "abc  ",
		Raw: json.RawMessage(`{"b": "\u0000",  "b":1}`), Binary: json.RawMessage(`{"b":1.0,  "a":2}`),
		Place: "( 1.50, 2 )", Mood: "calm", Bytes: []byte{0, '\\', 255}, Tags: []*string{nil, new("NULL"), new(`"é\`)},
	}
}

// readingFirst returns a pipeline whose inputs are IDs. Each reads the row "first", and gets the same values.
func readingFirst[Row any](row Row) outbox.Pipeline[int, string, Row] {
	refs := func(string) []string { return []string{"first"} }
	step := func(n int, _ string, earlier func(string) (Row, bool)) (int, Row, error) {
		earlier("first")
		return n + 1, row, nil
	}
	return outbox.NewWithRefs(identity[string], refs, step, outbox.Config{})
}

// A call without a ferry fails if the comparison finds any difference.
func TestWhatStoringChangesIsNoChangedRow(t *testing.T) {
	t.Parallel()
	oddSettings := func(c *pgxpool.Config) {
		for name, value := range map[string]string{
			"DateStyle": "German", "IntervalStyle": "sql_standard", "TimeZone": "NPT-5:45",
			"bytea_output": "escape", "extra_float_digits": "-5", "array_nulls": "off",
		} {
			c.ConnConfig.RuntimeParams[name] = value
		}
	}

	settings := []func(*pgxpool.Config){oddSettings}
	for _, mode := range queryModes {
		settings = append(settings, inMode(mode))
	}

	for n, set := range settings {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			table := newCardTable[alteredRow](t, alteredColumns+auditingEntries, set)
			ctx, call := t.Context(), readingFirst(newAlteredRow()).Provide(table.stores.direct).Call
			assert.Must(t, assert.Err(call(ctx, "k", []string{"first", "a"})))

			// No value of the row's type has these.
			table.run(`UPDATE SCHEMA.card SET count = NULL, terms = terms || '{"Old": 1}'`)
			assert.Must(t, assert.Err(call(ctx, "k", []string{"b", "c"})))

			table.run(`ALTER TABLE SCHEMA.card ALTER rounded TYPE numeric(14, 4)`)
			assert.Must(t, assert.Err(call(ctx, "other", []string{"first", "a"})))
		})
	}
}

func TestARowWithoutValuesIsNoChangedRow(t *testing.T) {
	t.Parallel()
	type onlyID struct{ ID string }
	table := newCardTable[onlyID](t, plainHolds+auditingEntries, nil)
	call := readingFirst(onlyID{}).Provide(table.stores.direct).Call

	assert.Must(t, assert.Err(call(t.Context(), "k", []string{"first", "a"})))
	assert.Must(t, assert.Err(call(t.Context(), "k", []string{"b", "c"})))
}

// The step gets a row of its own batch as it was before the trigger, and any other as it is stored.
func TestATriggerThatCorrectsANewRowSplitsOnlyTheBatchThatAddsIt(t *testing.T) {
	t.Parallel()
	table := newCardTable[holdEntry](t, plainHolds+triggerOf(beforeEntry, "NEW.remaining = least(NEW.remaining, 50)"), nil)
	box := openHolds(table, "k")
	assert.Equal(t, submitTogether(t, box, holdOf("h", 100), captureOf("h", "a", 60)), "+-")

	batch := []holdEntry{holdOf("other", 100), captureOf("h", "b", 10), captureOf("h", "c", 10)}
	outcomes, err := holdsOn(table, inRound)(t.Context(), "k", batch)
	assert.Equal(t, answersOf(outcomes, []error{err}), "+++")
}
