package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/goferry/goferry/outbox"
)

// fragileState has the values that a store alters if it converts or shortens a body. The check compares decoded
// states and not bytes, because a store may respace and reorder JSON.
type fragileState struct {
	Integer  int64    `json:"integer,omitzero"`
	Fraction float64  `json:"fraction,omitzero"`
	List     []string `json:"list,omitzero"`
	Text     string   `json:"text,omitzero"`
}

const (
	causeConverted = "a store or a script that decodes the JSON and encodes it again. Store the body as bytes"
	causeCharset   = "a column or a connection with a smaller character set than UTF-8. Store the body as bytes"
	causeShortBody = "a column that cuts what does not fit, as TEXT and BLOB do at 64 KiB in MySQL and MariaDB with INSERT IGNORE " +
		"or without strict mode. Use a larger type, and reject what is too long with backends.ErrTooLarge"
)

// checkBodies checks that a table either rejects a record, with any error, or keeps its state exactly.
func (c tableChecks[Row]) checkBodies(ctx context.Context, table outbox.Table[Row], key string, id func(key string, n int) string) error {
	for n, body := range []struct {
		what  string
		state fragileState
		cause string
	}{
		// The first body that is accepted creates the record, which many tables do with another statement.
		{"70,000 bytes of text", fragileState{Text: strings.Repeat("x", 70_000)}, causeShortBody},
		{"9,000 bytes of text", fragileState{Text: strings.Repeat("x", 9_000)}, causeShortBody},
		{"an integer of 63 bits", fragileState{Integer: 1<<62 + 1}, causeConverted},
		{"a fraction of 17 digits", fragileState{Fraction: 0.30000000000000004}, causeConverted},
		{"an empty list", fragileState{List: []string{}}, causeConverted},
		{"text that is not ASCII", fragileState{Text: "é e\u0301 語 😀"}, causeCharset},
		{"70,000 bytes of text", fragileState{Text: strings.Repeat("x", 70_000)}, causeShortBody},
	} {
		if err := c.checkBody(ctx, table, rowName{key, id(key, n)}, body.state); err != nil {
			return fmt.Errorf("Table.Swap accepted a state with %s, and Get did not return it: %w.\nLikely cause: %s", body.what, err, body.cause)
		}
	}
	return nil
}

func (c tableChecks[Row]) checkBody(ctx context.Context, table outbox.Table[Row], name rowName, state fragileState) error {
	step := func(_ fragileState, id string) (fragileState, Row, error) { return state, c.row(id), nil }

	// The Window keeps Find out of this check.
	write := withoutRetries(outbox.New(func(id string) string { return id }, step, outbox.Config{Window: 1}))

	bounded, cancel := context.WithTimeout(ctx, patience) // A driver may retry what its server rejects.
	defer cancel()
	if _, err := write.Provide(&lastInsert[Row]{Table: table}).Call(bounded, name.key, []string{name.id}); err != nil {
		return nil
	}

	record, err := write.Fold.Read(table, ctx, name.key)
	if err == nil && jsonOf(record.State) != jsonOf(state) {
		return errors.New("the state was altered")
	}
	return err
}
