package tablecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
)

// This file checks that later requests leave alone what a request has returned. It comes before the other checks, which
// hold tokens and rows too, and it leaves errors to them.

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

		c.keepResults(ctx, &kept, table, rowName{key, id(key, n)})
		if err := changeIn(&kept); err != nil {
			return err
		}
	}
	return nil
}

// keepResults holds the results of the reads for a row.
func (c tableChecks[Row]) keepResults(ctx context.Context, kept *kit.Kept, table outbox.Table[Row], name rowName) {
	if body, token, err := table.Get(ctx, name.key); err == nil {
		kept.Add("a body that Table.Get had returned", func() string { return string(body) })
		kept.Add("a token that Table.Get had returned", func() string { return strings.Clone(token) })
	}

	if !c.finds {
		return
	}
	if rows, err := table.Find(ctx, name.key, []string{name.id}); err == nil {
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
