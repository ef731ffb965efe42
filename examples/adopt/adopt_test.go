package adopt

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

func TestTheManualHasTheTestedSQL(t *testing.T) {
	t.Parallel()
	assert.Equal(t, blockUnder("### Without downtime"), readFile("adopt.sql"))
}

func TestAdoptionAfterStoppingTheOldCode(t *testing.T) {
	t.Parallel()
	d := newDatabase(t)
	d.run("ALTER TABLE entry ADD ferried boolean") // Entry has this field, which nothing here looks at.
	book := d.open("default").BookWithOutbox

	wantBalance(t, book, Posting{"1", "old", 1000}, 1000)
	assert.ErrorIs(t, assert.Err(book(t.Context(), Posting{"1", "a", -1001})), ErrFunds)
	assert.ErrorIs(t, assert.Err(book(t.Context(), Posting{"new", "a", 1})), ErrUnknown)
	assert.ErrorIs(t, assert.Err(book(t.Context(), Posting{"1", "", 1})), ErrNoID)
	assert.Equal(t, d.count("goferry.record WHERE kind = 'accounts'"), 0)

	wantBalance(t, book, Posting{"1", "a", -5}, 995)
	wantBalance(t, book, Posting{"1", "b", 7}, 1002)

	d.run("INSERT INTO account VALUES ('new', 0)")
	wantBalance(t, book, Posting{"new", "a", 1}, 1)
}

func TestOnlyOneCodeCanWrite(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql")
	bank := d.open("default")
	refused := Posting{"1", "refused", 1}
	assert.Equal(t, hasSwitched(assert.Err(bank.BookWithOutbox(t.Context(), refused))), true)

	d.runScript("adopt.sql")
	assert.Equal(t, hasSwitched(assert.Err(bank.BookWithSQL(t.Context(), refused))), true)
	wantBalance(t, bank.Book, Posting{"1", "a", -1000}, 0)

	// The state of 0 must not reject the withdrawal.
	d.runScript("leave.sql")
	assert.Equal(t, hasSwitched(assert.Err(bank.BookWithOutbox(t.Context(), refused))), true)
	wantBalance(t, bank.BookWithSQL, Posting{"1", "b", 50}, 50)
	wantBalance(t, bank.Book, Posting{"1", "c", -20}, 30)

	d.run(deleteStates)
	d.runScript("adopt.sql")
	wantBalance(t, bank.Book, Posting{"1", "d", -20}, 10)
	d.checkBooks()
}

func TestATriggerOfTheOldCodeIsDisabledWithTheSwitch(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql")
	d.run(`CREATE FUNCTION update_balance() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN UPDATE account SET balance = balance + NEW.cents WHERE id = NEW.account; RETURN NULL; END $$;
		CREATE TRIGGER update_balance AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION update_balance()`)
	bank := d.open("uncached")

	d.runScriptWith("adopt.sql", "ALTER TABLE entry DISABLE TRIGGER update_balance")
	wantBalance(t, bank.Book, Posting{"1", "a", 10}, 1010)
	d.checkBooks()

	d.runScriptWith("leave.sql", "ALTER TABLE entry ENABLE TRIGGER update_balance")
	d.run("INSERT INTO entry (account, id, cents, balance) VALUES ('1', 'b', 5, 1015)")
	d.run(deleteStates)
	d.checkBooks()
}

func TestASwitchGivesWayToALongTransaction(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql")
	bank := d.open("uncached")

	// The first transaction books. The second finds a duplicate, and so only reads the entries.
	for i, script := range []string{"adopt.sql", "leave.sql"} {
		assert.Must(t, pgx.BeginFunc(t.Context(), d.admin, func(long pgx.Tx) error {
			assert.Equal(t, assert.Value(bookInTx(t.Context(), long, Posting{"1", "long", -100})), 900)

			failed := make(chan error, 1)
			go func() { failed <- assert.Err(d.admin.Exec(t.Context(), readFile(script))) }()
			until(t, "the switch", func() bool {
				return len(failed) > 0 || d.count("pg_locks WHERE relation = 'entry'::regclass AND NOT granted") > 0
			})

			wantBalance(t, bank.Book, Posting{"2", script, 1}, int64(1001+i))
			assert.Equal(t, sqlState(<-failed), lockTimeout)
			return nil
		}))

		d.runScript(script)
		wantBalance(t, bank.Book, Posting{"1", script, 1}, int64(901+i))
	}

	d.run(deleteStates)
	d.checkBooks()
}

func TestATransactionThatSpansTheSwitchCannotBook(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql")
	bank := d.open("uncached")

	var calls sync.WaitGroup
	err := pgx.BeginTxFunc(t.Context(), d.admin, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(long pgx.Tx) error {
		assert.Value(long.Exec(t.Context(), "UPDATE account SET balance = 900 WHERE id = '1'"))
		d.runScript("adopt.sql")

		calls.Go(func() { wantBalance(t, bank.Book, Posting{"1", "a", 1}, 1001) })
		wantBalance(t, bank.Book, Posting{"2", "a", 1}, 1001)
		return assert.Err(long.Exec(t.Context(), "INSERT INTO entry (account, id, cents, balance) VALUES ('1', 'long', -100, 900)"))
	})
	assert.Equal(t, hasSwitched(err), true)

	calls.Wait()
	d.checkBooks()
}

func TestCorrections_DriftFailsOneAccountUntilItIsCorrected(t *testing.T) {
	t.Parallel()
	for _, config := range slices.AppendSeq([]string{"default"}, maps.Keys(configs)) {
		t.Run(config, func(t *testing.T) {
			t.Parallel()
			d := newDatabase(t, "prepare.sql", "adopt.sql")
			bank := d.open(config)

			submitAll := bank.wallets.SubmitAll
			if config != "default" {
				byHand := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(p Posting) string { return p.Account }, bank.write.Provide(bank.table).Call)
				defer byHand.Close(t.Context())
				submitAll = byHand.SubmitAll
			}

			outcomes, errs := submitAll(t.Context(), []Posting{{"1", "a", 1}, {"2", "a", 1}})
			for i, outcome := range outcomes {
				assert.Must(t, errs[i])
				assert.Equal(t, outcome.Result.Row.Balance, 1001)
			}
			d.run("UPDATE entry SET cents = 11, balance = 1011 WHERE id = 'a'; UPDATE account SET balance = 1011 WHERE id IN ('1', '2')")

			operator := d.open(config)
			assert.Must(t, operator.Correct(t.Context(), "2")) // The bank may still have the old state in its cache.

			var postings []Posting
			for n := range 3 * accounts {
				postings = append(postings, Posting{fmt.Sprint(1 + n%accounts), fmt.Sprint(n), 1})
			}
			_, errs = submitAll(t.Context(), postings)
			for i, p := range postings {
				if p.Account == "1" {
					assert.Equal(t, sqlState(errs[i]), "55000")
					assert.Equal(t, failure.IsBadInput(errs[i]), false)
				} else {
					assert.NoError(t, errs[i])
				}
			}

			assert.Must(t, operator.Correct(t.Context(), "1"))
			wantBalance(t, bank.Book, postings[0], 1012)
			d.checkBooks()
		})
	}
}

func TestAResetNeedsNoRestart(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	bank := d.open("default")
	wantBalance(t, bank.Book, Posting{"1", "a", 1}, 1001)

	d.run(reset)
	d.run("INSERT INTO account VALUES ('1', 5)")
	wantBalance(t, bank.Book, Posting{"1", "a", 1}, 6)
}

func TestAResetRefusesAnyOtherDatabase(t *testing.T) {
	t.Parallel()
	other := connect(t, server.ConnString("postgres"))
	assert.ErrorContains(t, assert.Err(other.Exec(t.Context(), reset)), "not a test database")
}

func TestTheStatesAreRemovedOnlyAfterLeaving(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	wantBalance(t, d.open("uncached").Book, Posting{"1", "a", 1}, 1001)

	d.run(deleteStates)
	assert.Equal(t, d.count(states), 1)

	d.runScript("leave.sql")
	d.run(deleteStates)
	assert.Equal(t, d.count(states), 0)
	assert.Equal(t, d.count("entry"), accounts+1)
	d.checkBooks()
}
