// Package methods times Lookup, State, Page, Expire, SubmitAll and SubmitInOrder of an outbox, each beside the plainest
// code that does the same job on the same store.
package methods

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// The names of the contenders.
const (
	plain   = "plain"
	opened  = "outbox"
	indexed = "with CreateIndex"
)

// Section measures every job on PostgreSQL and SQLite.
var Section = suite.Section{
	Name: "methods", Page: report.Readme, Rounds: 7, Window: load.Window{Measure: 40 * time.Millisecond},
	Suites:  []suite.Suite{suiteOn("postgres", "PostgreSQL", startPostgres), suiteOn("sqlite", "SQLite", startSQLite)},
	Summary: summarize,
}

// store is a running database.
type store struct {
	// open returns an empty ledger of a contender. name is different each time.
	open func(ctx context.Context, name string, j job, contender string) (ledger, error)
	// analyze updates the planner's statistics. It is nil if the database would not do that by itself.
	analyze func(ctx context.Context) error
	close   func() error
}

func suiteOn(name, title string, start func(ctx context.Context, dir string) (store, error)) suite.Suite {
	s := suite.Suite{Name: name, Title: title}
	for _, j := range jobs {
		contenders := []string{plain, opened}
		if j.index != "" {
			contenders = append(contenders, indexed)
		}
		s.Workloads = append(s.Workloads, suite.Workload{Name: j.name, Contenders: contenders})
	}

	s.Start = func(ctx context.Context, dir string, config suite.Config) (suite.Session, error) {
		database, err := start(ctx, dir)
		if err != nil {
			return suite.Session{}, err
		}

		running := &session{store: database, config: config, trials: map[string]*trial{}}
		return suite.Session{Round: running.round, Close: func() error { return errors.Join(running.endJob(), database.close()) }}, nil
	}
	return s
}

// session keeps the ledgers of one job open during all its rounds, because filling them takes longer than a round.
type session struct {
	store  store
	config suite.Config

	job     string
	trials  map[string]*trial // Those of job, by contender.
	ledgers int               // All that have been opened.
}

func (s *session) round(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
	if w.Name != s.job {
		if err := s.endJob(); err != nil {
			return load.Sample{}, err
		}
		s.job = w.Name
	}

	if s.trials[contender] == nil {
		if err := s.startTrial(ctx, contender); err != nil {
			return load.Sample{}, err
		}
	}
	return s.trials[contender].measure(ctx, s.config.Window.Measure)
}

func (s *session) startTrial(ctx context.Context, contender string) error {
	j := jobNamed(s.job, s.config.Quick)

	s.ledgers++
	l, err := s.store.open(ctx, fmt.Sprint("ledger", s.ledgers), j, contender)
	if err != nil {
		return err
	}
	t := &trial{job: j, ledger: l}
	s.trials[contender] = t

	if err := t.prepare(ctx); err != nil || s.store.analyze == nil {
		return err
	}
	return s.store.analyze(ctx)
}

func (s *session) endJob() (err error) {
	for _, t := range s.trials {
		err = errors.Join(err, t.ledger.close())
	}
	clear(s.trials)
	return err
}

// summarize gives the time of an outbox as a multiple of that of the plain code in the same round.
func summarize(t *report.Tables, r suite.Result) {
	row := t.Row(r.Database, r.Workload)

	for _, contender := range r.Contenders {
		cell := r.Count(contender, millis).String()
		if requests := r.Count(contender, requests).Median(); requests > 0 {
			cell += fmt.Sprintf(" [%.0f]", requests)
		}
		row.Set(contender+": ms", cell)

		if contender != plain && r.Samples[plain] != nil {
			row.Set(contender+": ratio", r.RatioTo(plain, contender))
		}
	}
}
