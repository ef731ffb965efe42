package adopt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// These environment variables make the test binary a teller.
const (
	tellerDatabase = "ADOPT_TELLER_DATABASE"
	tellerConfig   = "ADOPT_TELLER_CONFIG"
)

// runTeller books random postings, and prints a line for each answer. It ends with its standard input.
func runTeller() {
	ctx := context.Background()
	pool := assert.Value(pgxpool.New(ctx, os.Getenv(tellerDatabase)))
	db := assert.Value(postgres.Open(ctx, pool, postgres.Config{}))
	bank := assert.Value(Open(ctx, pool, db, configs[os.Getenv(tellerConfig)]))

	for range 6 {
		go func() {
			for {
				p := Posting{Account: fmt.Sprint(1 + rand.N(accounts)), ID: fmt.Sprint(rand.Int64()), Cents: rand.Int64N(1500) - 800}
				balance, err := bank.Book(ctx, p)

				switch {
				case err == nil:
					fmt.Println("booked", p.ID, balance)
				case errors.Is(err, ErrFunds):
					fmt.Println("rejected", p.ID)
				default:
					fmt.Printf("failed %q\n", err)
				}
			}
		}()
	}
	assert.Value(io.Copy(io.Discard, os.Stdin))
}

// teller is a process that appends its answers to a file.
type teller struct {
	database database
	config   string
	answers  *os.File
	process  *exec.Cmd
}

func startTeller(d database, config string) *teller {
	answers := assert.Value(os.Create(filepath.Join(d.t.TempDir(), "answers")))
	t := &teller{database: d, config: config, answers: answers}
	t.start()

	d.t.Cleanup(func() {
		t.kill()
		answers.Close()
	})
	return t
}

func (t *teller) start() {
	t.process = exec.Command(os.Args[0])
	t.process.Env = append(os.Environ(), tellerDatabase+"="+t.database.address+" application_name=teller", tellerConfig+"="+t.config)
	t.process.Stdout = t.answers
	t.process.Stderr = os.Stderr
	assert.Value(t.process.StdinPipe())
	assert.Must(t.database.t, t.process.Start())
}

// kill also removes a line that the process has left incomplete.
func (t *teller) kill() {
	_ = t.process.Process.Kill()
	_ = t.process.Wait()

	complete := int64(strings.LastIndex(readFile(t.answers.Name()), "\n") + 1)
	assert.PanicOn(t.answers.Truncate(complete))
	assert.Value(t.answers.Seek(complete, io.SeekStart))
}

// answered returns the rest of each line that begins with verdict.
func (t *teller) answered(verdict string) (answers []string) {
	for line := range strings.Lines(readFile(t.answers.Name())) {
		rest, matches := strings.CutPrefix(line, verdict)
		if matches {
			answers = append(answers, strings.TrimSpace(rest))
		}
	}
	return answers
}

func (t *teller) awaitBookings() {
	want := len(t.answered("booked")) + 20
	until(t.database.t, "bookings", func() bool { return len(t.answered("booked")) >= want })
}

func TestThreeProcessesAdoptLeaveAndAdoptAgain(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills processes")
	}

	d := newDatabase(t, "prepare.sql")
	var tellers []*teller
	for config := range configs {
		tellers = append(tellers, startTeller(d, config))
	}
	for _, teller := range tellers {
		teller.awaitBookings()
	}

	for i, script := range []string{"adopt.sql", "leave.sql", "adopt.sql"} {
		d.runScript(script)

		// Each switch has another teller that is killed at once, and two that carry on for a while.
		for n := range tellers {
			teller := tellers[(i+n)%len(tellers)]
			teller.kill()
			teller.start()
			teller.awaitBookings()
		}
		if script == "leave.sql" {
			d.run(deleteStates)
		}
	}

	for _, teller := range tellers {
		teller.kill()
	}
	until(t, "the end of the tellers' sessions", func() bool { return d.count("pg_stat_activity WHERE application_name = 'teller'") == 0 })

	for _, teller := range tellers {
		booked := teller.answered("booked")
		assert.Equal(t, d.count("entry WHERE id || ' ' || balance IN (SELECT unnest($1::text[]))", booked), len(booked))
		assert.Equal(t, d.count("entry WHERE id IN (SELECT unnest($1::text[]))", teller.answered("rejected")), 0)
		assert.EqualSlices(t, teller.answered("failed"), nil)
	}

	switches := d.count("(SELECT ferried <> lag(ferried) OVER (ORDER BY number) AS switched FROM entry) AS e WHERE switched")
	assert.Equal(t, switches, 3)
	d.checkBooks()
	t.Logf("%d entries, %d of them by the outbox", d.count("entry"), d.count("entry WHERE ferried"))
}
