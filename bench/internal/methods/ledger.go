package methods

import (
	"cmp"
	"context"
	"errors"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/outbox"
)

// deposit is an input. It adds so many notes to the state of its account.
type deposit struct {
	Account, ID string
	Notes       int
}

// account is the state of a key.
type account struct {
	Lines int      `json:"lines"`
	Notes []string `json:"notes,omitempty"`
}

// line is a row. Those of a key are numbered from 1, and the number also serves as their age.
type line struct {
	N     int `json:"n"`
	Cents int `json:"cents"`
}

const centsPerLine = 1234

// book is the step of every contender.
func book(a account, d deposit) (account, line) {
	a.Lines++
	for range d.Notes {
		a.Notes = append(a.Notes, "a note of thirty bytes or more")
	}
	return a, line{N: a.Lines, Cents: centsPerLine}
}

// bookAll applies deposits to accounts, and returns their lines.
func bookAll(accounts map[string]account, deposits []deposit) []line {
	lines := make([]line, len(deposits))
	for i, d := range deposits {
		accounts[d.Account], lines[i] = book(accounts[d.Account], d)
	}
	return lines
}

// ledger is an open contender.
type ledger interface {
	// lookup returns the zero line if there is none.
	lookup(ctx context.Context, key, id string) (line, error)
	state(ctx context.Context, key string) (account, error)
	// page returns the oldest lines after cursor. next is "" if the ledger knows that no more follow.
	page(ctx context.Context, key, cursor string, size int) (lines []outbox.Entry[line], next string, err error)
	// expire removes the lines of all keys up to the number last.
	expire(ctx context.Context, last int) (removed int, err error)
	submit(ctx context.Context, deposits []deposit, inOrder bool) ([]line, error)
	close() error
}

// outboxLedger is [outbox.Open] with all of its defaults.
type outboxLedger struct {
	accounts   *outbox.Outbox[account, deposit, line]
	table      *outbox.Store[line]
	closeStore func() error
}

// openOutbox calls closeStore if it fails, and otherwise when the ledger is closed.
func openOutbox(ctx context.Context, engine durable.Engine, contender string, closeStore func() error) (ledger, error) {
	table := outbox.OnEngine[line](engine)
	if contender == indexed {
		if err := table.CreateIndex(ctx); err != nil {
			return nil, errors.Join(err, closeStore())
		}
	}

	step := func(a account, d deposit) (account, line, error) {
		next, row := book(a, d)
		return next, row, nil
	}
	write := outbox.New(func(d deposit) string { return d.ID }, step, outbox.Config{})

	accounts, err := outbox.Open(write, table, func(d deposit) string { return d.Account }, outbox.Options{})
	if err != nil {
		return nil, errors.Join(err, closeStore())
	}
	return outboxLedger{accounts, table, closeStore}, nil
}

func (o outboxLedger) lookup(ctx context.Context, key, id string) (line, error) {
	row, _, err := o.accounts.Lookup(ctx, key, id)
	return row, err
}

func (o outboxLedger) state(ctx context.Context, key string) (account, error) {
	return o.accounts.State(ctx, key)
}

func (o outboxLedger) page(ctx context.Context, key, cursor string, size int) ([]outbox.Entry[line], string, error) {
	return o.table.Page(ctx, key, outbox.PageQuery{Size: size, Cursor: cursor})
}

func (o outboxLedger) expire(ctx context.Context, last int) (int, error) {
	return o.table.Expire(ctx, func(_ string, entry outbox.Entry[line]) bool { return entry.Row.N <= last })
}

func (o outboxLedger) submit(ctx context.Context, deposits []deposit, inOrder bool) ([]line, error) {
	submit := o.accounts.SubmitAll
	if inOrder {
		submit = o.accounts.SubmitInOrder
	}
	outcomes, errs := submit(ctx, deposits)

	lines := make([]line, len(outcomes))
	for i, outcome := range outcomes {
		if err := cmp.Or(errs[i], outcome.Err); err != nil {
			return nil, err
		}
		lines[i] = outcome.Result.Row
	}
	return lines, nil
}

func (o outboxLedger) close() error {
	return errors.Join(o.accounts.Close(context.Background()), o.closeStore())
}
