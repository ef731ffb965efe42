package tablecheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// tableChecks checks the requests of an [outbox.Table] one by one, so that a failure can name the request. They
// also cover what a pipeline's histories do not show: the contents of rows, and requests of the largest size.
type tableChecks[Row any] struct {
	write      outbox.Pipeline[[]string, string, Row]
	row        func(id string) Row
	maxRequest int
	finds      bool // The table implements Find.
	recovery   *recovery[Row]
}

// requestSize returns the size of the largest Insert and Find of a pipeline, which the default of MaxRows bounds too.
func requestSize(config outbox.Config) int { return min(cmp.Or(config.MaxRequest, 100), 1000) }

// run takes two new keys. It leaves key with the row of its first ID, and writes nothing to other.
func (c tableChecks[Row]) run(ctx context.Context, table outbox.Table[Row], key, other string, id func(key string, n int) string) error {
	ids := make([]string, c.maxRequest+1)
	for n := range ids {
		ids[n] = id(key, n)
	}

	err := c.checkRecords(ctx, table, key, ids[0])
	if err == nil {
		err = c.checkRows(ctx, table, key, other, ids)
	}
	if err == nil {
		err = c.checkKeptErrors(ctx, table, key, ids[0])
	}
	if err == nil {
		err = c.checkInvalidKeys(ctx, table, other, ids[0])
	}
	return err
}

// checkRecords checks Get and Swap. It leaves the record of key with the row of id, and not pending.
func (c tableChecks[Row]) checkRecords(ctx context.Context, table outbox.Table[Row], key, id string) error {
	if body, token, err := table.Get(ctx, key); len(body) > 0 || token != "" || err != nil {
		return fmt.Errorf("Table.Get of a new key returned %d bytes, the token %q and the error %s, want none of them", len(body), token, errorText(err))
	}

	commit, watched := c.write.Fold, &lastToken[Row]{Table: table}
	var absent outbox.Record[[]string, Row]
	next, _, _ := commit.Step(absent, id)
	_, err := commit.Write(watched, ctx, key, absent, next)
	if errors.Is(err, bundled.ErrWrapped) { // No pipeline commits through its Swap, so there is nothing to watch.
		_, err = commit.Write(table, ctx, key, absent, next)
		return err
	}
	if err != nil {
		return fmt.Errorf("Table.Swap did not create a record: %w", err)
	}

	body, first, err := table.Get(ctx, key)
	if first == "" || err != nil {
		return fmt.Errorf("Table.Get of a stored record returned the token %q and the error %s", first, errorText(err))
	}
	if watched.token != first {
		return fmt.Errorf("Table.Swap returned the token %q, and Get then %q", watched.token, first)
	}
	if _, token, err := table.Get(cancelled(ctx), key); token == "" && err == nil {
		return errors.New("Table.Get returned no record when its context had ended, and no error: an error does not mean absence")
	}
	get := func(ctx context.Context) error { _, _, err := table.Get(ctx, key); return err }
	if err := repeatAfterCancel(ctx, "Table.Get", get); err != nil {
		return err
	}

	if left, err := c.write.Provide(table).Resume(ctx, key); err != nil || len(left) > 0 {
		return fmt.Errorf("Table.Insert and Swap did not project one row: %w", cmp.Or(err, left[id]))
	}
	if _, token, err := table.Get(ctx, key); err == nil && token == first {
		return fmt.Errorf("Table.Swap %w", repeatedToken(token))
	}

	for _, stale := range []string{"", first} {
		if _, err := table.Swap(ctx, key, stale, body, true); !errors.Is(err, backends.ErrConflict) {
			return fmt.Errorf("Table.Swap with the stale token %q returned the error %s, want one that wraps backends.ErrConflict", stale, errorText(err))
		}
	}
	return nil
}

// checkInvalidKeys checks that two keys which differ only in bytes that are not UTF-8 are rejected or kept apart.
func (c tableChecks[Row]) checkInvalidKeys(ctx context.Context, table outbox.Table[Row], prefix, id string) error {
	_, _ = withoutRetries(c.write).Provide(table).Call(ctx, prefix+"\xff", []string{id}) // The table may reject the key.

	if _, token, err := table.Get(ctx, prefix+"\xfe"); token != "" && err == nil {
		return fmt.Errorf("the keys %q and %q share a record: reject keys that are not UTF-8 with backends.ErrInvalid", prefix+"\xff", prefix+"\xfe")
	}

	if err := c.recovery.await(ctx); err != nil {
		return fmt.Errorf("after requests for a key that is not UTF-8, %w", err)
	}
	return nil
}

// checkRows checks Insert and Find. Only the first of ids has a row, and there is one more than fits into a request.
func (c tableChecks[Row]) checkRows(ctx context.Context, table outbox.Table[Row], key, other string, ids []string) error {
	request, absent := ids[:len(ids)-1], ids[len(ids)-1]
	for _, situation := range []string{"the first of which is present", "which are all present"} {
		errs := table.Insert(ctx, key, c.entries(request))
		if len(errs) != len(request) {
			return fmt.Errorf("Table.Insert of %d rows returned %d errors, want one per row, which is nil for a success", len(request), len(errs))
		}
		if err := cmp.Or(errs...); err != nil {
			return fmt.Errorf("Table.Insert of %d rows, %s, failed; a row that is present is a success, and MaxRequest sets the size: %w", len(request), situation, err)
		}
	}
	if !c.finds {
		return nil
	}

	if err := c.checkFind(ctx, table, key, request, request); err != nil {
		return err
	}
	if rows, err := table.Find(cancelled(ctx), key, slices.Clone(request)); err == nil && len(rows) < len(request) {
		return errors.New("Table.Find omitted rows when its context had ended, and returned no error: their duplicates would be applied again")
	}
	find := func(ctx context.Context) error { _, err := table.Find(ctx, key, []string{request[0]}); return err }
	if err := repeatAfterCancel(ctx, "Table.Find", find); err != nil {
		return err
	}

	return cmp.Or(
		c.checkFind(ctx, table, key, append([]string{absent}, request[1:]...), request[1:]),
		c.checkFind(ctx, table, other, request, nil),
		c.checkFailedInsert(ctx, table, key, absent, request[0]),
	)
}

// checkFailedInsert checks that an Insert whose context has ended returns an error, unless it writes the row. key has
// the row of present.
func (c tableChecks[Row]) checkFailedInsert(ctx context.Context, table outbox.Table[Row], key, id, present string) error {
	errs := table.Insert(cancelled(ctx), key, []outbox.Entry[Row]{{ID: id, Row: c.row(id)}})
	failed := len(errs) != 1 || errs[0] != nil
	if err := c.insertAfterCancel(ctx, table, key, present); err != nil {
		return err
	}
	if failed {
		return nil // A pipeline takes a wrong number of errors for a failure.
	}

	if rows, err := table.Find(ctx, key, []string{id}); err == nil && len(rows) == 0 {
		return errors.New("Table.Insert has hidden an error: after an Insert whose context had ended, and which returned none, the row is absent.\n" +
			`Likely cause: a failure that the table, or a library below it, takes for "exists"`)
	}
	if err := c.checkFind(ctx, table, key, []string{id}, []string{id}); err != nil {
		return fmt.Errorf("after an Insert whose context had ended: %w", err)
	}
	return nil
}

// insertAfterCancel waits for the table after an Insert whose context had ended. key has the row of id.
func (c tableChecks[Row]) insertAfterCancel(ctx context.Context, table outbox.Table[Row], key, id string) error {
	return repeatAfterCancel(ctx, "Table.Insert", func(ctx context.Context) error {
		return cmp.Or(table.Insert(ctx, key, c.entries([]string{id}))...)
	})
}

// checkFind checks that Find returns exactly the rows of want for the IDs asked.
func (c tableChecks[Row]) checkFind(ctx context.Context, table outbox.Table[Row], key string, asked, want []string) error {
	rows, err := table.Find(ctx, key, slices.Clone(asked))
	if err != nil {
		return fmt.Errorf("Table.Find of %d IDs failed; MaxRequest sets that number: %w", len(asked), err)
	}

	for _, id := range want {
		row, ok := rows[id]
		if !ok {
			return fmt.Errorf("Table.Find of %d IDs lacks the row of %q, for which Insert returned no error.\n"+
				"Likely cause: a request that is cut off, %s, or, if another ID is similar, %s", len(asked), id, causeLastChunk, causeCollation)
		}

		if got, inserted := jsonOf(row), jsonOf(c.row(id)); got != inserted {
			return fmt.Errorf("Table.Find returned %s for %q, and Insert was given %s: a duplicate would get a wrong result.\n"+
				"Likely cause: a field that is not stored, or, if that is the row of a similar ID, %s", got, id, inserted, causeCollation)
		}
	}

	for _, id := range asked {
		if _, ok := rows[id]; ok && !slices.Contains(want, id) {
			return fmt.Errorf("Table.Find returned a row for %q, which the key %q does not have: that input would be dropped.\n"+
				"Likely cause: a zero row for an absent ID, or %s", id, key, causeNoKey)
		}
	}
	return nil
}

func (c tableChecks[Row]) entries(ids []string) (entries []outbox.Entry[Row]) {
	for _, id := range ids {
		entries = append(entries, outbox.Entry[Row]{ID: id, Row: c.row(id)})
	}
	return entries
}

// lastToken remembers what Swap has returned.
type lastToken[Row any] struct {
	outbox.Table[Row]
	token string
}

func (l *lastToken[Row]) Swap(ctx context.Context, key, token string, body []byte, pending bool) (next string, err error) {
	l.token, err = l.Table.Swap(ctx, key, token, body, pending)
	return l.token, err
}

// jsonOf returns what a pipeline promises to keep of a row or a state. That excludes the monotonic reading of a time.
func jsonOf(value any) string {
	encoded, _ := json.Marshal(value)
	return string(encoded)
}

func withoutRetries[S, Row any](write outbox.Pipeline[S, string, Row]) outbox.Pipeline[S, string, Row] {
	write.Fold.Retry = schedule.Recurs(0)
	return write
}

func cancelled(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

func errorText(err error) string {
	if err == nil {
		return "nil"
	}
	return fmt.Sprintf("%q", err)
}
