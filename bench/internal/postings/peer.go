package postings

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

type (
	// Posting is a request to a [Peer].
	Posting = posting
	// Result is the offset of a posting and the balance after it. It is zero for an overdraft.
	Result = result
)

// Peer is another library that makes a posting and delivers a side effect for it.
type Peer struct {
	Name   string // In lower case, it is also the name of the peer's schema.
	Module string // The path of the module whose version is published.
	// Deduplicates says that the peer recognizes a duplicate itself, so its statement needs no index of IDs.
	Deduplicates bool
	// Listeners is the number of connections that the peer keeps for LISTEN. They are added to its pool.
	Listeners int
	// Unrecorded is a query that returns whether the peer has yet to record some delivery as done.
	Unrecorded string
	// Start creates the peer's tables if they are missing, and starts its background work.
	Start func(context.Context, Environment) (Instance, error)
}

// Environment is what a [Peer] runs in.
type Environment struct {
	Pool *pgxpool.Pool // Its search path is the peer's schema.
	// Deliver is the side effect. The peer calls it after the commit of each new posting.
	Deliver func(Posting)
	// DefaultPolling asks for the peer's default intervals, instead of those that suit a short round.
	DefaultPolling bool
}

// Instance is a running [Peer].
type Instance struct {
	// Post returns when the posting is durable. It need not wait for the side effect.
	Post func(context.Context, Posting) (Result, error)
	Stop func() error
}

// PostSQL takes an account, an ID and an amount, and returns the offset and the balance. It returns no row for
// an overdraft, nor for an ID that is in the statement's index. The latter must be rolled back.
const PostSQL = `
WITH posted AS (
	UPDATE account SET len = len + 1, balance = balance + $3 WHERE id = $1 AND balance + $3 >= 0
	RETURNING len - 1 AS pos, balance
)
INSERT INTO statement SELECT $1, pos, $2, $3, balance FROM posted ON CONFLICT DO NOTHING RETURNING pos, balance`

// PostWithOutbox makes a posting in one transaction with what enqueue writes. It enqueues first,
// so that the account is locked for one round trip instead of two.
func (e Environment) PostWithOutbox(ctx context.Context, p Posting, enqueue func(pgx.Tx) error) (r Result, err error) {
	err = pgx.BeginFunc(ctx, e.Pool, func(tx pgx.Tx) error {
		if err := enqueue(tx); err != nil {
			return err
		}
		return tx.QueryRow(ctx, PostSQL, p.Account, p.ID, p.Amount).Scan(&r.Pos, &r.Balance)
	})
	if errors.Is(err, pgx.ErrNoRows) {
		return scanResult(e.Pool.QueryRow(ctx, pgFind, p.Account, p.ID))
	}
	return r, err
}

// peerTables include the opening balances, which would take minutes to post through some peers.
// The accounts' pages have free space for HOT updates, as they would after some use.
const peerTables = `CREATE SCHEMA %[1]s;
CREATE TABLE %[1]s.account (LIKE plain.account INCLUDING ALL) WITH (fillfactor = 90);
CREATE TABLE %[1]s.statement (LIKE %[2]s INCLUDING ALL);
INSERT INTO %[1]s.account SELECT id, 1, %[3]d FROM plain.account;
INSERT INTO %[1]s.statement SELECT id, 0, md5(id), balance, balance FROM %[1]s.account ORDER BY random()`

// createPeerTables returns the checksum of the opening balances.
func (p pg) createPeerTables(ctx context.Context, peer Peer, schema string) (*checksum, error) {
	template := "plain.statement"
	if peer.Deduplicates {
		template = "service.statement"
	}
	if _, err := p.Exec(ctx, fmt.Sprintf(peerTables, schema, template, opening)); err != nil {
		return nil, err
	}

	var opened checksum
	return &opened, p.statement(ctx, schema, opened.add)
}

// openPeer starts a peer on a pool of c, and stops it when c is closed.
func (p pg) openPeer(ctx context.Context, c *client, peer Peer, env Environment) (_ process, err error) {
	c.conns += peer.Listeners
	if env.Pool, err = p.connect(ctx, c); err != nil {
		return process{}, err
	}
	instance, err := peer.Start(ctx, env)
	if err != nil {
		return process{}, err
	}

	c.onClose(instance.Stop)
	c.onClose(func() error {
		return waitWhile(ctx, "some deliveries are not recorded", func() (unrecorded bool, err error) {
			err = p.QueryRow(ctx, peer.Unrecorded).Scan(&unrecorded)
			return unrecorded, err
		})
	})
	return process{post: instance.Post}, nil
}
