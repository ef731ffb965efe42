package tablecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/atomictable"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
)

// atomicCommitOf returns the sixth request of table, or nil if table is not a result of [outbox.Atomic].
func atomicCommitOf[Row any](table outbox.Table[Row]) atomictable.Commit[outbox.Entry[Row]] {
	if sixth, ok := table.(atomictable.Table[outbox.Entry[Row]]); ok {
		return sixth.AtomicCommit()
	}
	return nil
}

// atomicChecks checks the request of [outbox.Atomic], with the help of the other five, which have passed their checks.
// It calls the request directly, because a pipeline would hide its errors by falling back.
//
// The request must accept one ordinary row. It may refuse anything else, if it then writes nothing.
type atomicChecks[Row any] struct {
	nameChecks[Row]

	commit    atomictable.Commit[outbox.Entry[Row]]
	newKey    func() string
	refuseRow func(table outbox.Table[Row], key, id string) (allow func()) // It may be nil.
	cached    bool                                                         // The user's pipeline has a cache.

	bodies int       // How many were made.
	gaps   []kit.Gap // What could not be tried.
}

const (
	causeSkipsRows = "ON CONFLICT DO NOTHING, INSERT IGNORE or an upsert on the rows. Unlike Insert, this request must fail"
	causeNotAtomic = "statements outside one transaction, a missing rollback, or rows that do not depend on the check of the token"
)

// checkAll returns the first fault.
func (c *atomicChecks[Row]) checkAll(ctx context.Context) error {
	for _, check := range []func(ctx context.Context, key string) error{
		c.checkKeptTokens, c.checkTokens, c.checkNotPending, c.checkDuplicates, c.checkLargest, c.checkRefusedRow, c.checkNames, c.checkCancelled,
		c.checkTogether, c.checkQuickCommits, c.checkEqualBody, c.checkChangedDuplicates, c.checkUnevenCommit, c.checkCounter,
	} {
		if err := check(ctx, c.newKey()); err != nil {
			return fmt.Errorf("the commit of outbox.Atomic %w", err)
		}
	}
	return c.checkBodies(ctx, c.table, c.commit, c.newKey(), c.input)
}

// checkTokens creates and replaces a record, and then tries each kind of stale token.
func (c *atomicChecks[Row]) checkTokens(ctx context.Context, key string) error {
	first, err := c.mustStore(ctx, key, 0)
	if err != nil {
		return err
	}
	if _, err := c.mustStore(ctx, key, 1); err != nil {
		return err
	}
	c.recovery.commit = c.commitOne

	for _, stale := range []struct{ situation, key, token string }{
		{"the token was stale", key, first},
		{`the token was "" and the key had a record`, key, ""},
		{"it had a token and the key had no record", c.newKey(), first},
	} {
		a, err := c.prepare(ctx, stale.key, c.inputs(stale.key, 2, 3))
		if err != nil {
			return err
		}
		a.token = stale.token

		if err := c.mustFail(ctx, a, stale.situation, "a write without the condition of Swap, or an unchecked count of affected rows"); err != nil {
			return err
		}
		if !errors.Is(a.err, backends.ErrConflict) {
			return fmt.Errorf("returned the error %s when %s, want one that wraps backends.ErrConflict", errorText(a.err), stale.situation)
		}
	}
	return nil
}

// checkNotPending uses a key that was never pending, so that the listing may lag.
func (c *atomicChecks[Row]) checkNotPending(ctx context.Context, key string) error {
	for n := range 2 {
		if _, err := c.mustStore(ctx, key, n); err != nil {
			return err
		}
		for listed, err := range c.table.PendingKeys(ctx) {
			if err == nil && listed == key {
				return errors.New("left its key pending, which no sweeper would ever clear")
			}
		}
	}
	return nil
}

// checkDuplicates puts an ID that has a row at each position of a batch. One such row is from Insert, and one from the request.
func (c *atomicChecks[Row]) checkDuplicates(ctx context.Context, key string) error {
	if _, err := c.write.Provide(c.table).Call(ctx, key, c.inputs(key, 0, 1)); err != nil {
		return uncheckable(err)
	}
	if _, err := c.mustStore(ctx, key, 1); err != nil {
		return err
	}

	for _, size := range []int{1, min(3, c.maxRequest), c.maxRequest} {
		for _, position := range slices.Compact([]int{0, size / 2, size - 1}) {
			for _, duplicate := range c.inputs(key, 0, 2) {
				a, err := c.prepare(ctx, key, slices.Insert(c.inputs(key, 2, size+1), position, duplicate))
				if err != nil {
					return err
				}

				situation := fmt.Sprintf("ID %d of %d had a row", position+1, size)
				if err := c.mustFail(ctx, a, situation, causeSkipsRows); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkLargest sends the largest batch, and a small one in case that is refused.
func (c *atomicChecks[Row]) checkLargest(ctx context.Context, key string) error {
	if _, err := c.offer(ctx, key, c.inputs(key, 0, c.maxRequest)); err != nil {
		return err
	}

	other := c.newKey()
	if _, err := c.mustStore(ctx, other, 0); err != nil {
		return err
	}
	_, err := c.offer(ctx, other, c.inputs(other, 1, 1+min(3, c.maxRequest)))
	return err
}

// checkRefusedRow lets the last row of a batch fail.
func (c *atomicChecks[Row]) checkRefusedRow(ctx context.Context, key string) error {
	if c.refuseRow == nil {
		return nil
	}

	ids := c.inputs(key, 0, min(2, c.maxRequest))
	allow := c.refuseRow(c.table, key, ids[len(ids)-1])
	defer allow()

	_, err := c.offer(ctx, key, ids)
	return err
}

// checkNames checks that the request keeps similar and long names as the other requests do.
func (c *atomicChecks[Row]) checkNames(ctx context.Context, key string) error {
	ids, _ := c.idNaming(ctx, key)
	if _, err := c.mustStore(ctx, key, 0); err != nil {
		return err
	}

	joined, _ := c.joinedNames(ids)
	for _, rows := range slices.Concat(c.similarIDs(key, ids), c.similarKeys(), joined) {
		for _, name := range rows.names {
			_, token, getErr := c.table.Get(ctx, name.key)
			_, _, findErr := c.find(ctx, name)

			// The first batch of a key always reads, so the request never gets a key that those reads reject.
			var err error
			switch {
			case cmp.Or(getErr, findErr) == nil:
				_, err = c.offer(ctx, name.key, []string{name.id})
			default:
				err = c.recovery.await(ctx)
				if err == nil && token != "" && c.finds {
					err = c.checkRejectedID(ctx, name)
				}
			}
			if err != nil {
				return fmt.Errorf("%w.\nThe row, as (key, ID): %v", err, name)
			}
		}
	}
	return nil
}

// checkRejectedID sends an ID that Find rejects, alone and behind another. The body and the row do not repeat
// the ID, because they have limits of their own.
func (c *atomicChecks[Row]) checkRejectedID(ctx context.Context, name rowName) error {
	for others := range min(2, c.maxRequest) {
		a, err := c.prepare(ctx, name.key, c.inputs(name.key, 1, 1+others))
		if err != nil {
			return err
		}
		a.entries = append(a.entries, outbox.Entry[Row]{ID: name.id, Row: c.row(c.input(name.key, 2))})

		cause := "a column that shortens the ID, or a check that only Find makes. With a cache, Find is skipped"
		if err := c.mustFail(ctx, a, "Find rejects one of the IDs", cause); err != nil {
			return err
		}
	}
	return nil
}

// checkCancelled checks that a request whose context has ended returns an error, unless it writes.
func (c *atomicChecks[Row]) checkCancelled(ctx context.Context, key string) error {
	a, err := c.prepare(ctx, key, c.inputs(key, 0, 1))
	if err != nil {
		return err
	}

	c.send(cancelled(ctx), a)
	if err := c.recovery.awaitOr(ctx, causeFatalCancel); err != nil {
		return fmt.Errorf("got a context that had ended, and %w", err)
	}
	if a.err != nil {
		return nil
	}
	if err := c.checkStored(ctx, a); err != nil {
		return fmt.Errorf("got a context that had ended. It %w", err)
	}
	return nil
}
