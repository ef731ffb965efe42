package postings

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/schedule"
)

// features returns the services with messages, with no view and with subscriptions. The last two have no statement, so
// only their costs can be counted.
func (p pg) features() []contender {
	sending := define(statementView("statement", pgQueue))
	sending.Messages = func(_ string, l line) []goferry.Message[command, line] {
		if l.To == "" {
			return nil
		}
		return []goferry.Message[command, line]{{To: l.To, Command: command{Amount: -l.Amount}}}
	}

	subscribing := define()
	for i := range 3 {
		ignore := func(context.Context, goferry.Entry[line]) error { return nil }
		subscribing.Views = append(subscribing.Views, goferry.Subscription(fmt.Sprint("subscriber", i), ignore))
	}

	return []contender{
		p.feature(withMessages, "messages", sending), p.feature(noView, "bare", define()), p.feature(subscribed, "subscribed", subscribing),
	}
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
