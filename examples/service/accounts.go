package main

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Posting is what a client wants to book. The client has made up its ID, the Idempotency-Key.
type Posting struct {
	Account string `json:"account"`
	ID      string `json:"id"`
	Cents   int64  `json:"cents"`
	Text    string `json:"text,omitempty"`
}

func (p Posting) account() string { return p.Account }
func (p Posting) ident() string   { return p.ID }

// Line is a posting that was booked, as it is kept and shown.
type Line struct {
	Posting
	Number  int64 `json:"number"`
	Balance int64 `json:"balance"`
}

// Booked is the result of a posting, and its log entry. Rejections are stored too: otherwise a retry
// or a delayed commit could book a posting after the client was told that it was rejected.
type Booked struct {
	Line
	Refused string `json:"refused,omitempty"`
}

// Logs keep the state of each account, and the result of each posting.
type Logs = backends.LogStore[string, Account, string, Booked]

// book rejects a posting that would overdraw the account. It appends an entry either way.
func book(a Account, p Posting, offset int64) (next Account, entry, result Booked, store bool) {
	if a.Balance+p.Cents < 0 {
		a.Rejected++
		result = Booked{Line{Posting: p}, "the account would be overdrawn"}
	} else {
		a.Balance += p.Cents
		result = Booked{Line: Line{p, offset - a.Rejected, a.Balance}}
	}
	return a, result, result, true
}

// booked returns the stored result for a repeated idempotency key.
func booked(at backends.At[string, Booked]) Booked { return at.Entry }

var (
	retry     = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	statement = projected.Tail("statement", Store.show)
	write     = projected.OnLogs(Posting.ident, book, booked, retry, statement)
)

// show writes the lines to the table that clients read, all or none. Those that are there already
// stay.
func (s Store) show(ctx context.Context, account string, lines []backends.At[string, Booked]) []error {
	tx, err := s.View.BeginTx(ctx, nil)
	if err != nil {
		return slices.Repeat([]error{err}, len(lines))
	}
	defer tx.Rollback() // Does nothing after Commit.
	for i := 0; i < len(lines) && err == nil; i++ {
		line := lines[i].Entry
		if line.Refused != "" {
			continue
		}
		_, err = tx.ExecContext(ctx, `INSERT INTO statement_line (account, number, id, cents, balance, text)
			VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING`, account, line.Number, line.ID, line.Cents, line.Balance, line.Text)
	}
	if err == nil {
		err = tx.Commit()
	}
	return slices.Repeat([]error{err}, len(lines))
}

// lines returns the last hundred lines of an account before the one with this number, the newest
// first.
func (s Store) lines(ctx context.Context, account string, before int64) (lines []Line, err error) {
	rows, err := s.View.QueryContext(ctx, `SELECT id, cents, text, number, balance FROM statement_line
		WHERE account = $1 AND number < $2 ORDER BY number DESC LIMIT 100`, account, before)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	lines = []Line{} // In JSON that is an empty list.
	for rows.Next() {
		line := Line{Posting: Posting{Account: account}}
		if err := rows.Scan(&line.ID, &line.Cents, &line.Text, &line.Number, &line.Balance); err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return lines, rows.Err()
}
