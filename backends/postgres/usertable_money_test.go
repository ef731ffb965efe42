package postgres_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

const moneyTable = `
	CREATE DOMAIN SCHEMA.price money;
	CREATE DOMAIN SCHEMA.prices SCHEMA.price[];
	CREATE TABLE SCHEMA.t (
		k text, i text, PRIMARY KEY (k, i),
		plain money, pointer SCHEMA.price, wrapped money, absent money, "numeric" money, number money,
		list money[], grid SCHEMA.price[], named SCHEMA.prices,
		text money, null_text SCHEMA.price, texts money[], named_texts SCHEMA.prices
	)`

// moneyRow has decimals in each form of money, and texts beside them.
type moneyRow struct {
	Plain           valueDecimal
	Pointer         *valueDecimal
	Wrapped, Absent sql.Null[valueDecimal]
	Numeric         pgtype.Numeric
	Number          json.Number

	List  []*valueDecimal
	Grid  [][]valueDecimal
	Named []valueDecimal

	Text              string
	NullText          sql.NullString
	Texts, NamedTexts []string
}

// moneyRowOf returns a row with the same decimals each time, and with text in its other fields.
func moneyRowOf(text string) moneyRow {
	amount := valueDecimal{"12.34"}
	row := moneyRow{
		Plain:   valueDecimal{"1234.50"},
		Pointer: &valueDecimal{"-0.05"},
		Wrapped: sql.Null[valueDecimal]{V: amount, Valid: true},
		Number:  "12.34",

		List:  []*valueDecimal{&amount, nil},
		Grid:  [][]valueDecimal{{amount}, {amount}},
		Named: []valueDecimal{amount},

		Text:     text,
		NullText: sql.NullString{String: text, Valid: true},
		Texts:    []string{text},
	}
	assert.PanicOn(row.Numeric.Scan("12.34"))
	return row
}

// moneyStore is a process with moneyTable.
type moneyStore struct {
	pool  *pgxpool.Pool
	db    *postgres.DB
	store pathStores[moneyRow]
}

func newMoneyStore(t *testing.T, s *pgserver.Server, config postgres.Config) moneyStore {
	pool := newPool(t, s.ConnString("postgres"), nil)
	assert.Must(t, postgres.Migrate(t.Context(), pool, config))

	db := open(t, pool, config)
	run(t, pool, db.In(moneyTable))
	return moneyStore{pool: pool, db: db, store: openValueTable[moneyRow](t, db)}
}

// stored returns the text of some expressions on the row of key.
func (m moneyStore) stored(t *testing.T, key, expressions string) (text string) {
	t.Helper()
	query := m.db.In("SELECT concat_ws(' ', " + expressions + ") FROM SCHEMA.t WHERE k = $1")
	assert.Must(t, m.pool.QueryRow(t.Context(), query, key).Scan(&text))
	return text
}

// checkKeepsAmounts takes the amount 1250 in two texts: one that the server accepts, and the one that it returns.
func (m moneyStore) checkKeepsAmounts(t *testing.T, given, returned string) {
	for name, path := range valuePaths {
		t.Run(name, func(t *testing.T) {
			_, err := submitValues(t.Context(), m.store, path, name, moneyRowOf(given), "a")
			assert.Must(t, err)

			assert.Equal(t, m.stored(t, name, `plain::numeric, pointer::numeric, wrapped::numeric, absent, "numeric"::numeric, number::numeric`),
				"1234.50 -0.05 12.34 12.34 12.34")
			assert.Equal(t, m.stored(t, name, "list::numeric[], grid::numeric[], named::numeric[]"), "{12.34,NULL} {{12.34},{12.34}} {12.34}")
			assert.Equal(t, m.stored(t, name, "text::numeric, null_text::numeric, texts::numeric[]"), "1250.00 1250.00 {1250.00}")

			// The record may still have the row of its last batch, so another one follows before the duplicate.
			_, err = submitValues(t.Context(), m.store, path, name, moneyRowOf(given), "b")
			assert.Must(t, err)

			duplicate, err := submitValues(t.Context(), m.store, path, name, moneyRow{}, "a")
			assert.Must(t, err)
			assert.Equal(t, string(assert.Value(json.Marshal(duplicate.Row))), string(assert.Value(json.Marshal(moneyRowOf(returned)))))
		})
	}
}

// checkRefuses takes a text whose decimal mark the server would skip.
func (m moneyStore) checkRefuses(t *testing.T, text string) {
	rows := []moneyRow{
		{Text: text}, {NullText: sql.NullString{String: text, Valid: true}}, {Texts: []string{"1", text}}, {NamedTexts: []string{text}},
	}
	for _, row := range rows {
		_, err := submitValues(t.Context(), m.store, inRound, "refused", row, "a")
		assert.Equal(t, failure.IsBadInput(err), true)
		assert.Contains(t, fmt.Sprint(err), "lc_monetary")
	}
}

func TestTableKeepsMoney(t *testing.T) {
	t.Parallel()
	m := newMoneyStore(t, server, newSchema(t))
	m.checkKeepsAmounts(t, "$1,250", "$1,250.00")
	m.checkRefuses(t, "12,34")
}

// It is not parallel, because it sets the environment for its server.
func TestTableKeepsMoneyInGerman(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles a locale")
	}
	provideGermanLocale(t)

	german, err := pgserver.Start("lc_monetary = 'de_DE.UTF-8'")
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, german.Close()) })

	m := newMoneyStore(t, german, postgres.Config{})
	m.checkKeepsAmounts(t, "1.250", "1.250,00 €")
	m.checkRefuses(t, "12.34")

	t.Run("a row without money in an encoding without the euro", func(t *testing.T) {
		run(t, m.pool, "CREATE DATABASE latin1 ENCODING 'LATIN1' TEMPLATE template0")
		pool := newPool(t, german.ConnString("latin1")+" client_encoding=UTF8", nil)
		assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))

		db := open(t, pool, postgres.Config{})
		run(t, pool, db.In(plainMovements))

		s := stockTable{t: t, store: outbox.OnEngine[movement](assert.Value(openMovements(t.Context(), db)))}
		assert.Equal(t, s.book("k", "a").Row.Number, 1)

		run(t, pool, db.In("ALTER TABLE SCHEMA.movement ADD unused money, ADD also_unused money[]"))
		s.store = outbox.OnEngine[movement](assert.Value(openMovements(t.Context(), db)))
		assert.Equal(t, s.book("k", "b").Row.Number, 2)
	})
}

// provideGermanLocale makes de_DE.UTF-8 available to the programs that t starts. Only Linux comes without it.
func provideGermanLocale(t *testing.T) {
	if runtime.GOOS != "linux" {
		return
	}

	dir, err := os.MkdirTemp("", "locale") // The server may run as another user, who cannot enter t.TempDir.
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, os.RemoveAll(dir)) })
	assert.Must(t, os.Chmod(dir, 0o755))

	output, err := exec.Command("localedef", "-i", "de_DE", "-f", "UTF-8", filepath.Join(dir, "de_DE.UTF-8")).CombinedOutput()
	if err != nil {
		t.Fatalf("cannot compile the German locale; on Debian and Ubuntu, install the package locales: %v\n%s", err, output)
	}
	t.Setenv("LOCPATH", dir)
}

func TestTableTakesAnEmptyDecimalForNoMoney(t *testing.T) {
	t.Parallel()
	m := newMoneyStore(t, server, newSchema(t))

	_, err := submitValues(t.Context(), m.store, inRound, "k", moneyRow{}, "a")
	assert.Must(t, err)
	assert.Equal(t, m.stored(t, "k", "number::numeric"), "0.00")
}

func TestTableBlamesTheInputForADecimalThatIsNoMoney(t *testing.T) {
	t.Parallel()
	m := newMoneyStore(t, server, newSchema(t))

	for _, digits := range []string{"NaN", "-Infinity", "100000000000000000000"} {
		for _, row := range []moneyRow{{Plain: valueDecimal{digits}}, {Named: []valueDecimal{{"1"}, {digits}}}} {
			_, err := submitValues(t.Context(), m.store, inRound, "k", row, "a")
			if !failure.IsBadInput(err) {
				t.Errorf("%s: got %v, want a bad input", digits, err)
			}
		}
	}
}
