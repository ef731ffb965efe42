package postings

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/schedule"
)

// extraViews returns the schemas of the nine further statements of tenViews.
func extraViews() (schemas []string) {
	for i := 2; i <= 10; i++ {
		schemas = append(schemas, fmt.Sprint("view", i))
	}
	return schemas
}

// addFeatures adds the services with messages, ten views, no view and subscriptions.
func (p pg) addFeatures(s *server, accounts int) {
	sending := define(statementView("statement", pgQueue))
	sending.Messages = func(_ string, l line) []goferry.Message[command, line] {
		if l.To == "" {
			return nil
		}
		return []goferry.Message[command, line]{{To: l.To, Command: command{Amount: -l.Amount}}}
	}
	viewing, subscribing := define(statementView("statement", pgQueue)), define()
	for _, schema := range extraViews() {
		insert := strings.Replace(pgInsert, "statement", schema+".statement", 1)
		viewing.Views = append(viewing.Views, statementView(schema, func(_ context.Context, batch *postgres.Batch, rows []row) error {
			for _, r := range rows {
				batch.Queue(insert, r.values()...)
			}
			return nil
		}))
	}
	var delivered [3]checksum
	for i := range delivered {
		subscribing.Views = append(subscribing.Views, subscriber(fmt.Sprint("subscriber", i), accounts, &delivered[i]))
	}
	var notified checksum
	s.contenders = append(s.contenders, p.feature(oneSubscriber, "notified", define(subscriber("subscriber", accounts, &notified))))
	s.contenders = append(s.contenders, p.feature(withMessages, "messages", sending), p.feature(tenViews, "views", viewing),
		p.feature(noView, "bare", define()), p.feature(subscribed, "subscribed", subscribing))
	s.statement = func(ctx context.Context, data string, each func(row)) error {
		if data == "bare" || data == "notified" || data == "subscribed" {
			return p.history(ctx, data, accounts, each)
		}
		return p.statement(ctx, data, each)
	}
	s.audit = func(ctx context.Context, acked map[string]*checksum) (err error) {
		subscribers := map[string][]*checksum{"notified": {&notified}, "subscribed": {&delivered[0], &delivered[1], &delivered[2]}}
		for data, sums := range subscribers {
			for i, got := range sums {
				if want := acked[data]; want != nil && got.sum.Load() != want.sum.Load() {
					return fmt.Errorf("%s, subscriber %d: %w: %d rows for %d acknowledged postings", data, i, errStatement, got.rows.Load(), want.rows.Load())
				}
			}
		}
		copies := run{server: &server{statement: p.statement}, acked: map[string]*checksum{}}
		for _, schema := range extraViews() {
			if want := acked["views"]; want != nil {
				copies.acked[schema] = want
			}
		}
		return copies.verify(ctx)
	}
}

// subscriber returns a subscription that adds each entry to sum once.
func subscriber(name string, accounts int, sum *checksum) goferry.View[line] {
	next := make([]atomic.Int64, accounts)
	return goferry.Subscription(name, func(_ context.Context, e goferry.Entry[line]) error {
		n, err := strconv.Atoi(e.Key)
		if err == nil && next[n-firstAccount].CompareAndSwap(e.Offset, e.Offset+1) {
			for _, r := range rowsOf(e) {
				sum.add(r)
			}
		}
		return err
	})
}

// feature returns a service whose work is complete when none of its checkpoints is behind.
func (p pg) feature(name, data string, d definition) contender {
	return contender{name, data, func(ctx context.Context, c *client) (process, error) {
		db, err := p.store(ctx, c)
		if err != nil {
			return process{}, err
		}
		opened, err := openDefinition(ctx, c, db, d)
		opened.settle = func(ctx context.Context) (err error) {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
			defer cancel()
			for behind := true; behind && err == nil; {
				// The order selects the partial index, whatever the statistics say.
				err = p.QueryRow(ctx, "SELECT count(*) > 0 FROM (SELECT FROM "+data+".mark WHERE behind ORDER BY view, log LIMIT 1) AS one").Scan(&behind)
				if behind && err == nil {
					err = schedule.Sleep(ctx, 10*time.Millisecond)
				}
			}
			return err
		}
		return opened, err
	}}
}

// history is the statement of a service that has no table.
func (p pg) history(ctx context.Context, data string, accounts int, each func(row)) (err error) {
	c := &client{data: data, conns: 2}
	defer func() { err = errors.Join(err, c.close()) }()
	db, err := p.store(ctx, c)
	if err != nil {
		return err
	}
	s, err := goferry.Open(ctx, db, define())
	if err != nil {
		return err
	}
	c.onClose(func() error { return s.Close(ctx) })
	for n := range accounts {
		entries, err := s.History(ctx, account(n), 0, math.MaxInt32)
		if err != nil {
			return err
		}
		for _, r := range rowsOf(entries...) {
			each(r)
		}
	}
	return nil
}
