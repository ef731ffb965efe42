package adopt

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/examples/importer"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// importedEntry is the row of a line. The table needs: ALTER TABLE entry ADD declined_cents bigint NOT NULL DEFAULT 0.
type importedEntry struct {
	Cents, Balance int64
	DeclinedCents  int64
	Ferried        bool
}

// bookOrDecline is the step of an import into an adopted table.
func bookOrDecline(w Wallet, line importer.Line) (next Wallet, row importedEntry, rejection error) {
	switch {
	case line.ID == "":
		return w, importedEntry{}, ErrNoID

	case w.Unknown: // A row would store this state, and the account would stay unknown after it is opened.
		return w, importedEntry{}, ErrUnknown

	case w.Balance+line.Cents < 0: // Cents stays zero, because keep_balance and the application's sums count it.
		return w, importedEntry{Balance: w.Balance, DeclinedCents: line.Cents, Ferried: true}, nil
	}

	w.Balance += line.Cents
	return w, importedEntry{Cents: line.Cents, Balance: w.Balance, Ferried: true}, nil
}

// ownTriggers were on the table before goferry: one refuses, one audits, and one updates the balance.
const ownTriggers = `
CREATE FUNCTION limit_cents() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN IF NEW.cents > 9000 THEN RAISE 'too much'; END IF; RETURN NEW; END $$;
CREATE TRIGGER limit_cents BEFORE INSERT ON entry FOR EACH ROW EXECUTE FUNCTION limit_cents();

CREATE TABLE audit AS SELECT account, id FROM entry;
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN INSERT INTO audit VALUES (NEW.account, NEW.id); RETURN NULL; END $$;
CREATE TRIGGER audit AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION audit();

CREATE FUNCTION add_cents() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN UPDATE account SET balance = balance + NEW.cents WHERE id = NEW.account; RETURN NULL; END $$;
CREATE TRIGGER add_cents AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION add_cents()`

func TestAnImportIntoAnAdoptedTable(t *testing.T) {
	t.Parallel()
	for config := range configs {
		t.Run(config, func(t *testing.T) {
			t.Parallel()
			d := newDatabase(t)
			d.run(ownTriggers)
			d.runScript("prepare.sql")
			d.run("ALTER TABLE entry ADD declined_cents bigint NOT NULL DEFAULT 0")

			source := &topic{lines: []importer.Line{
				{Account: "1", ID: "old", Cents: 1000},
				{Account: "1", ID: "declined", Cents: -1500},
				{Account: "new", ID: "unknown", Cents: 7},
				{Account: "1", ID: "refused", Cents: 9001},
				{Account: "1", ID: "deposit", Cents: 600},
				{Account: "2", ID: "withdrawal", Cents: -1000},
			}}
			want := []string{"declined 0 1000 -1500", "deposit 600 1600 0", "withdrawal -1000 0 0"}

			// The import starts before the switch, and has to wait for it.
			var waiting atomic.Bool
			lanes := d.openImport(config, &waiting)
			done := make(chan error, 1)
			go func() { done <- importer.Run(t.Context(), lanes, source) }()
			until(t, "a refused batch", func() bool { return waiting.Load() || len(done) > 0 })
			assert.EqualSlices(t, d.imported(), nil)

			d.runScriptWith("adopt.sql", "ALTER TABLE entry DISABLE TRIGGER add_cents")
			assert.Must(t, <-done)
			assert.EqualSlices(t, d.imported(), want)
			assert.Equal(t, len(source.aside), 2)
			assert.ErrorIs(t, source.aside["unknown"], ErrUnknown)
			assert.Equal(t, failure.IsBadInput(source.aside["refused"]), true)

			// A restarted reader repeats the chunk. The balance would now cover the declined line, and the account exists.
			d.run("INSERT INTO account VALUES ('new', 0)")
			restarted := &topic{lines: source.lines}
			assert.Must(t, importer.Run(t.Context(), d.openImport(config, &waiting), restarted))
			assert.EqualSlices(t, d.imported(), want)
			assert.ErrorIs(t, restarted.aside["unknown"], ErrUnknown)
			d.checkBooks()

			d.runScriptWith("leave.sql", "ALTER TABLE entry ENABLE TRIGGER add_cents")
			d.run("INSERT INTO entry (account, id, cents, balance) VALUES ('1', 'after', 5, 1605)")
			d.run(deleteStates)
			d.checkBooks()
			assert.Equal(t, d.count("audit"), d.count("entry"))
		})
	}
}

// openImport returns the lanes of another process. They set waiting once prepare.sql's trigger has refused a batch.
func (d database) openImport(config string, waiting *atomic.Bool) importer.Lanes {
	pool := connect(d.t, d.address)
	db := assert.Value(postgres.Open(d.t.Context(), pool, postgres.Config{}))
	table := postgres.Table{Name: "entry", Key: "account", ID: "id"}
	engine := assert.Value(postgres.OpenTable[importedEntry](d.t.Context(), db, "accounts", table))

	write := outbox.New(func(line importer.Line) string { return line.ID }, bookOrDecline, configs[config])
	call := startingFromAccounts(write, pool).Provide(outbox.OnEngine[importedEntry](engine)).Call

	// The importer is compiled for its own type of row, and looks only at the rejections.
	withoutRows := func(ctx context.Context, account string, lines []importer.Line) ([]outbox.Outcome[importer.Entry], error) {
		outcomes, err := call(ctx, account, lines)
		if hasSwitched(err) {
			waiting.Store(true)
		}

		converted := make([]outbox.Outcome[importer.Entry], len(outcomes))
		for i, outcome := range outcomes {
			converted[i].Result.Rejection = outcome.Result.Rejection
		}
		return converted, err
	}

	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(line importer.Line) string { return line.Account }, withoutRows)
	d.t.Cleanup(func() { assert.NoError(d.t, errors.Join(lanes.Close(context.Background()), db.Close())) })
	return lanes
}

// imported returns the rows of the outbox, ordered by their IDs.
func (d database) imported() []string {
	rows, _ := d.admin.Query(d.t.Context(), "SELECT concat_ws(' ', id, cents, balance, declined_cents) FROM entry WHERE ferried ORDER BY id")
	return assert.Value(pgx.CollectRows(rows, pgx.RowTo[string]))
}

// topic is a source with one chunk.
type topic struct {
	lines []importer.Line
	aside map[string]error // The cause for each ID.
	saved bool
}

func (s *topic) Next(context.Context) ([]importer.Line, error) {
	if s.saved {
		return nil, io.EOF
	}
	s.aside = map[string]error{}
	return s.lines, nil
}

func (s *topic) NotAside(_ context.Context, chunk []importer.Line) ([]importer.Line, error) {
	return slices.DeleteFunc(slices.Clone(chunk), func(line importer.Line) bool { return s.aside[line.ID] != nil }), nil
}

func (s *topic) SetAside(_ context.Context, line importer.Line, cause error) error {
	s.aside[line.ID] = cause
	return nil
}

func (s *topic) SaveOffset(context.Context) error {
	s.saved = true
	return nil
}
