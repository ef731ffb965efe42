package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// logLines collects a log.
type logLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// wantAfter waits, and checks that n new lines were logged, each with all of parts.
func (l *logLines) wantAfter(t *testing.T, wait time.Duration, n int, parts ...string) {
	t.Helper()
	time.Sleep(wait)
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.lines) != n {
		t.Errorf("got the lines %q, want %d", l.lines, n)
	}
	for _, line := range l.lines {
		for _, part := range parts {
			if !strings.Contains(line, part) {
				t.Errorf("got %q, want it to have %q", line, part)
			}
		}
	}
	l.lines = nil
}

// withLog runs test in virtual time. It replaces the default logger, so t must not be parallel.
func withLog(t *testing.T, test func(t *testing.T, log *logLines)) {
	defer slog.SetDefault(slog.Default())
	log := &logLines{}
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))

	synctest.Test(t, func(t *testing.T) { test(t, log) })
}

// unreadable is a table whose Get and listing fail with the errors of two functions.
type unreadable struct {
	*table
	getFault, listFault func() error
}

func noFault() error { return nil }

func throttledEachMinute() error {
	if time.Now().Second() >= 45 {
		return errThrottled
	}
	return nil
}

func (u unreadable) Get(ctx context.Context, key string) ([]byte, string, error) {
	if err := u.getFault(); err != nil {
		return nil, "", err
	}
	return u.table.Get(ctx, key)
}

func (u unreadable) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	if err := u.listFault(); err != nil {
		return func(yield func(string, error) bool) { yield("", err) }
	}
	return u.table.PendingKeys(ctx)
}

// downLedger returns a ledger with three rows that its table never takes.
func downLedger(t *testing.T) (ledger, *table) {
	table := newTable()
	table.rowFault = down
	l := newLedger(t, table, outbox.Config{})
	l.mustCall(payments(0, 3)...)
	return l, table
}

func TestTheSweeperWarnsOfRowsThatKeepFailing(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		defer sweep(t, outbox.NewSweeper(l.write, table))()

		log.wantAfter(t, 59*time.Second, 0)
		log.wantAfter(t, 70*time.Second, 1, "level=WARN", "key=k", "rows=3", `causes="map[id-0000:the rows are down]"`)
		log.wantAfter(t, 8*time.Minute, 0)
		log.wantAfter(t, 4*time.Minute, 1)
	})
}

// loggingSweeper returns a sweeper whose warnings go to log through LogTo.
func loggingSweeper(l ledger, log *logLines) *projected.Sweeper[string, string] {
	sweeper := outbox.NewSweeper(l.write, l.table)
	sweeper.LogTo(slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})))
	return sweeper
}

func TestLogToGetsTheWarningOfRowsThatKeepFailing(t *testing.T) {
	withLog(t, func(t *testing.T, defaultLog *logLines) {
		l, _ := downLedger(t)
		log := &logLines{}
		defer sweep(t, loggingSweeper(l, log))()

		log.wantAfter(t, 59*time.Second, 0)
		log.wantAfter(t, 70*time.Second, 1, "the rows of a key keep failing", "key=k", "rows=3", "the rows are down")
		log.wantAfter(t, 8*time.Minute, 0)
		log.wantAfter(t, 4*time.Minute, 1)
		defaultLog.wantAfter(t, 0, 0)
	})
}

func TestTheSweeperWarnsOfReadsThatKeepFailing(t *testing.T) {
	quoting := func() error { return errors.New(`ERROR: bad value "secret" (SQLSTATE 22P02)`) }

	for want, faults := range map[string]unreadable{
		"key=k":   {getFault: quoting, listFault: noFault},
		"listing": {getFault: noFault, listFault: quoting},
	} {
		withLog(t, func(t *testing.T, log *logLines) {
			l, table := downLedger(t)
			faults.table = table
			defer sweep(t, outbox.NewSweeper(l.write, faults))()

			log.wantAfter(t, 59*time.Second, 0)
			log.wantAfter(t, 5*time.Minute, 1, want, `error="database error, see the server log (SQLSTATE 22P02)"`)
		})
	}
}

func TestTheSweeperWarnsOfARequestThatHangs(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		defer sweep(t, outbox.NewSweeper(l.write, slowRows{table, 2 * time.Minute}))()

		log.wantAfter(t, 5*time.Minute, 1, "key=k", "ignores its timeout")
	})
}

// unanswered is a table whose listings end only with their context.
type unanswered struct{ *table }

func (unanswered) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(func(string, error) bool) { <-ctx.Done() }
}

func TestTheSweeperDoesNotBlameAListingThatObeysItsTimeout(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		defer sweep(t, outbox.NewSweeper(l.write, unanswered{table}))()

		log.wantAfter(t, 9*time.Minute, 2, "listing the pending keys")
	})
}

func TestAnOutageOfManyKeysDoesNotFloodTheLog(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		for n := range 29 {
			assert.Must(t, assert.Err(l.write.Provide(table).Call(t.Context(), fmt.Sprint(n), payments(0, 1))))
		}
		sweeper := outbox.NewSweeper(l.write, table)
		sweeper.MaxBackoff = 10 * time.Second
		defer sweep(t, sweeper)()

		log.wantAfter(t, 110*time.Second, 20, "pending_keys=30")
		log.wantAfter(t, time.Minute, 10)
	})
}

// The key is always pending and every visit fails, but no row waits for more than 20 seconds.
func TestShortThrottlesOfABusyKeyStaySilent(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		began := time.Now()
		table := newTable()
		table.rowFault = func(e Entry) error {
			if time.Since(began) < time.Duration(e.Row.After.Entries+1)*10*time.Second {
				return errThrottled
			}
			return nil
		}
		l := newLedger(t, table, outbox.Config{})
		defer sweep(t, outbox.NewSweeper(l.write, table))()

		for _, payment := range payments(0, 30) {
			l.mustCall(payment)
			log.wantAfter(t, 10*time.Second, 0)
		}
	})
}

// Another process writes the rows, so no visit succeeds between the failures.
func TestSeparateFailuresStaySilent(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l := newLedger(t, newTable(), outbox.Config{})
		faulty := unreadable{l.table.(*table), func() error { return errDown }, throttledEachMinute}
		defer sweep(t, outbox.NewSweeper(l.write, faulty))()

		for n := range 4 {
			assert.Must(t, assert.Err(l.write.Fold.Provide(l.table).Call(t.Context(), "k", payments(n, n+1))))
			log.wantAfter(t, 30*time.Second, 0)
			l.resume()
			log.wantAfter(t, 30*time.Second, 0)
		}
	})
}

func TestLostRacesStaySilent(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		table.rowFault, table.swapFault = nil, func() error { return backends.ErrConflict }
		defer sweep(t, outbox.NewSweeper(l.write, table))()

		log.wantAfter(t, 3*time.Minute, 0)
	})
}

func TestHooksReplaceTheWarnings(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)

		visiting := outbox.NewSweeper(l.write, table)
		visiting.OnVisit = func(string, projected.Projection[string], error) {}
		defer sweep(t, visiting)()

		listing := outbox.NewSweeper(l.write, unreadable{table, noFault, func() error { return errDown }})
		listing.OnRound = nil
		defer sweep(t, listing)()

		log.wantAfter(t, 3*time.Minute, 0)
	})
}

func TestFailedListingsDoNotHideFailingRows(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		defer sweep(t, outbox.NewSweeper(l.write, unreadable{table, noFault, throttledEachMinute}))()

		log.wantAfter(t, 5*time.Minute, 1, "key=k for=")
	})
}

func TestASuccessEndsAStreakOfFailures(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, table := downLedger(t)
		sweeper := outbox.NewSweeper(l.write, table)

		for range 2 {
			sweeper.OnVisit("k", nil, errDown)
			sweeper.OnRound(projected.Round{Stuck: []projected.Stuck{{Key: "k"}}}, errDown)
			time.Sleep(2 * time.Minute)
			sweeper.OnVisit("k", nil, nil)
			sweeper.OnRound(projected.Round{}, nil)
		}
		log.wantAfter(t, 0, 0)
	})
}
