package stepcheck_test

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

func TestMain(m *testing.M) {
	flag.Parse()
	settings := map[string]string{"rapid.nofailfile": "true", "rapid.shrinktime": "0s"} // Package sim tests the shrinking.
	if testing.Short() {
		settings["rapid.seed"] = "1" // So few histories do not find every mistake with every seed.
	}

	for name, value := range settings {
		if err := flag.Set(name, value); err != nil {
			log.Fatal(err)
		}
	}
	goleak.VerifyTestMain(m)
}

type deposit struct {
	ID, Account string
	Cents       int
}

func (d deposit) id() string { return d.ID }

// deposits repeats IDs with other contents.
func deposits() *rapid.Generator[deposit] {
	ids := rapid.StringMatching("[a-z]{1,2}")
	return rapid.Custom(func(t *rapid.T) deposit {
		return deposit{
			ID:      ids.Draw(t, "id"),
			Account: rapid.SampledFrom([]string{"ann", "bob"}).Draw(t, "account"),
			Cents:   rapid.IntRange(-5, 5).Draw(t, "cents"),
		}
	})
}

var errPoor = errors.New("insufficient funds")

func book(balance int, d deposit) (next, row int, rejection error) {
	if balance+d.Cents < 0 {
		return balance, 0, errPoor
	}
	return balance + d.Cents, d.Cents, nil
}

func addsUp(balance int, rows []int) error {
	for _, cents := range rows {
		balance -= cents
	}
	if balance != 0 {
		return fmt.Errorf("%d cents have no row", balance)
	}
	return nil
}

type subject interface {
	Check(t *testing.T, tb rapid.TB)
	CheckLong(t *testing.T, tb rapid.TB)
}

func of[S, Row any](step func(S, deposit) (S, Row, error)) subject { return holding(nil, step) }

func holding[S, Row any](invariant func(S, []Row) error, step func(S, deposit) (S, Row, error)) subject {
	return stepcheck.Subject[S, deposit, Row]{Write: outbox.New(deposit.id, step, outbox.Config{}), Inputs: deposits(), Invariant: invariant}
}

// booking is a correct step on a table, which may be nil.
func booking(table outbox.Table[int], config outbox.Config) stepcheck.Subject[int, deposit, int] {
	return stepcheck.Subject[int, deposit, int]{Write: outbox.New(deposit.id, book, config), Inputs: deposits(), Invariant: addsUp, Table: table}
}

// recorder is a test that may fail.
type recorder struct {
	rapid.TB
	said   strings.Builder
	failed bool
}

func (r *recorder) Logf(format string, args ...any)   { fmt.Fprintf(&r.said, format+"\n", args...) }
func (r *recorder) Errorf(format string, args ...any) { r.Error(fmt.Sprintf(format, args...)) }
func (r *recorder) Failed() bool                      { return r.failed }
func (r *recorder) FailNow()                          { runtime.Goexit() }

func (r *recorder) Error(args ...any) {
	r.failed = true
	fmt.Fprintln(&r.said, args...)
}

func record(t *testing.T, s subject) (said string, failed bool) {
	r := &recorder{TB: t}

	var running sync.WaitGroup
	running.Go(func() { s.Check(t, r) })
	running.Wait()

	return r.said.String(), r.failed
}

// mustFail checks that s fails repeatably, with a report that matches want.
func mustFail(t *testing.T, s subject, want string) {
	t.Helper()
	said, failed := record(t, s)
	t.Log(said)

	if !failed || strings.Contains(said, "flaky") || !regexp.MustCompile("(?s)"+want).MatchString(said) {
		t.Errorf("want a failure that matches %s", want)
	}
}
