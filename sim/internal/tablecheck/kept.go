package tablecheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
)

// This file checks that later requests leave alone what a request has returned. It begins before the other checks, which
// hold tokens and rows too, and it leaves errors to them.

const (
	// largeState exceeds a quarter of a page of 64 KiB. Up to a quarter of a page, bbolt keeps a bucket inside its parent, and
	// copies it for each transaction unless it happens to be aligned.
	largeState = 20_000
	// rowsPerRound takes the rows of a key beyond that size too.
	rowsPerRound = 100
)

// checkKept writes to two new keys in turn, and holds all results.
func (c tableChecks[Row]) checkKept(ctx context.Context, table outbox.Table[Row], keys [2]string, id func(key string, n int) string) error {
	var kept kit.Kept
	write := withoutRetries(c.write)

	for n := range kit.KeptRounds {
		key := keys[n%2]
		watched := &lastToken[Row]{Table: table}
		if _, err := write.Provide(watched).Call(ctx, key, []string{id(key, n)}); errors.Is(err, bundled.ErrWrapped) {
			return nil // That table's requests are goferry's own.
		}

		token := watched.token
		kept.Add("a token that Table.Swap had returned", func() string { return strings.Clone(token) })
		if err := changeIn(&kept); err != nil {
			return err
		}

		c.keepResults(ctx, &kept, table, key, []string{id(key, n)})
		if err := changeIn(&kept); err != nil {
			return err
		}
	}
	return nil
}

// checkKeptWhenLarge is checkKept for a large record with many rows. It comes late, because a table may reject those. key is
// that of checkBodies.
func (c nameChecks[Row]) checkKeptWhenLarge(ctx context.Context, key string) error {
	var kept kit.Kept
	size := largeState

	for n := range kit.KeptRounds {
		first := (n + 1) * rowsPerRound // checkBodies has used the first few.
		ids := c.inputs(key, first, first+rowsPerRound)

		// Each round has another letter, because a page that is used again may get its record in the same place.
		state := fragileState{Text: strings.Repeat(string(rune('a'+n)), size)}
		if err := c.writeRound(ctx, key, ids, state); err != nil {
			if err := c.recovery.await(ctx); err != nil {
				return fmt.Errorf("after a state with %d bytes of text and %d rows, %w", size, len(ids), err)
			}
			size /= 4
		}

		c.keepResults(ctx, &kept, c.table, key, ids[:min(len(ids), c.maxRequest)])
		if err := changeIn(&kept); err != nil {
			return err
		}
	}
	return nil
}

// writeRound stores state, and the rows of ids if Find can return them.
func (c nameChecks[Row]) writeRound(ctx context.Context, key string, ids []string, state fragileState) error {
	err := c.checkBody(ctx, &lastInsert[Row]{Table: c.table}, rowName{key, ids[0]}, state)
	if err != nil || !c.finds {
		return err
	}

	for request := range slices.Chunk(ids[1:], c.maxRequest) {
		if err := cmp.Or(c.table.Insert(ctx, key, c.entries(request))...); err != nil {
			return err
		}
	}
	return nil
}

// keepResults holds the results of the reads for a record and some of its rows.
func (c tableChecks[Row]) keepResults(ctx context.Context, kept *kit.Kept, table outbox.Table[Row], key string, ids []string) {
	if body, token, err := table.Get(ctx, key); err == nil {
		kept.Add("a body that Table.Get had returned", func() string { return string(body) })
		kept.Add("a token that Table.Get had returned", func() string { return strings.Clone(token) })
	}

	if !c.finds {
		return
	}
	if rows, err := table.Find(ctx, key, ids); err == nil {
		kept.Add("the map or a row that Table.Find had returned", func() string { return jsonOf(rows) })
	}
}

// checkKeptErrors lets an Insert succeed after one that has failed. key has the row of id.
func (c tableChecks[Row]) checkKeptErrors(ctx context.Context, table outbox.Table[Row], key, id string) error {
	errs := table.Insert(cancelled(ctx), key, c.entries([]string{id}))

	var kept kit.Kept
	kept.Add("the slice of errors that Table.Insert had returned", func() string {
		return fmt.Sprint(slices.Contains(errs, nil))
	})

	if err := c.insertAfterCancel(ctx, table, key, id); err != nil {
		return err
	}
	return changeIn(&kept)
}

// checkKeptTokens is checkKept for the sixth request.
func (c *atomicChecks[Row]) checkKeptTokens(ctx context.Context, key string) error {
	var kept kit.Kept
	var contents tableContents[Row]

	for _, id := range c.inputs(key, 0, kit.KeptRounds) {
		a := c.attemptOn(contents, key, []string{id})
		if c.send(ctx, a); a.err != nil {
			break
		}
		kept.Add("returned a token that", func() string { return strings.Clone(a.next) })
		contents = tableContents[Row]{token: strings.Clone(a.next), state: a.state}
	}
	return changeIn(&kept)
}

func changeIn(kept *kit.Kept) error {
	what := kept.Changed()
	if what == "" {
		return nil
	}
	return fmt.Errorf("%s has changed afterwards: a batch could act on another's result, or crash.\n"+
		"Likely cause: memory that is valid only during a transaction, as in bbolt, or a buffer that is used again. Return a copy", what)
}
