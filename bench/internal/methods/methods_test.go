package methods

import (
	"context"
	"io"
	"os"
	"testing"

	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// A round fails if an answer is wrong.
func TestContendersDoTheJobsInSQL(t *testing.T) {
	t.Parallel()
	for _, s := range Section.Suites {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && s.Name == "postgres" {
				t.Skip("starts PostgreSQL")
			}

			results, err := s.Run(t.Context(), io.Discard, os.TempDir(), suite.Config{Rounds: 1, Quick: true})
			assert.Must(t, err)
			assert.Equal(t, len(results), len(jobs))
		})
	}
}

func TestContendersDoTheJobsInABucket(t *testing.T) {
	t.Parallel()
	for _, w := range bucketWorkloads() {
		for _, contender := range w.Contenders {
			got := runner.InBubble(t, bucketRound{Job: w.Name, Contender: contender, Quick: true})

			if got.Counts[requests] < 1 {
				t.Errorf("%s, %s: got %v requests, want at least 1", w.Name, contender, got.Counts[requests])
			}
		}
	}
}

// idleLedger does nothing, and reports no error.
type idleLedger struct{ ledger }

func (idleLedger) lookup(context.Context, string, string) (line, error)    { return line{}, nil }
func (idleLedger) state(context.Context, string) (account, error)          { return account{}, nil }
func (idleLedger) expire(context.Context, int) (int, error)                { return 0, nil }
func (idleLedger) submit(context.Context, []deposit, bool) ([]line, error) { return nil, nil }

func (idleLedger) page(context.Context, string, string, int) ([]outbox.Entry[line], string, error) {
	return nil, "", nil
}

func TestEveryJobFindsWrongAnswers(t *testing.T) {
	t.Parallel()
	for _, j := range jobs {
		idle := &trial{job: jobNamed(j.name, true), ledger: idleLedger{}}

		if idle.prepare(t.Context()) == nil {
			t.Errorf("%s: got no error from a ledger that does nothing", j.name)
		}
	}
}
