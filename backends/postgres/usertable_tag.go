package postgres

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
)

// The tag marks each record of a kind of [OpenTable]. usertable_kind.go says why.
const (
	tagField = "rowsInTable"
	// tagPrefix takes the place of the opening brace of a body.
	tagPrefix = `{"` + tagField + `":true,`

	movingRows = "see docs/rows.md#moving-rows-to-a-typed-table"
)

var (
	errNoOutbox = failure.New("postgres: the engine of OpenTable stores only the records of an outbox")
	errTagged   = fmt.Errorf("%w: the key has its rows in a table: open its kind with OpenTable", backends.ErrUndecodable)
	errUntagged = fmt.Errorf("%w: a program has written the key without OpenTable, so its rows are not in the table: %s",
		backends.ErrUndecodable, movingRows)
)

// tagged returns the stored form of an outbox's body.
func tagged(body []byte) ([]byte, error) {
	if !bytes.HasPrefix(body, []byte(`{"`)) {
		return nil, &backends.Error{Class: backends.ErrRefused, Err: errNoOutbox}
	}
	return slices.Concat([]byte(tagPrefix), body[1:]), nil
}

// untagged returns record with the body that its outbox has written. It may overwrite the body of its argument.
func untagged(record durable.StoredRecord) (durable.StoredRecord, error) {
	if record.Fence == 0 {
		return record, nil
	}
	if bytes.HasPrefix(record.Body, []byte(tagPrefix)) {
		record.Body = record.Body[len(tagPrefix)-1:]
		record.Body[0] = '{'
		return record, nil
	}

	// An edit with the functions of jsonb reorders the fields.
	var fields map[string]json.RawMessage
	if json.Unmarshal(record.Body, &fields) != nil {
		return record, nil // The outbox reports the damage.
	}
	if fields[tagField] == nil {
		return durable.StoredRecord{}, &backends.Error{Class: backends.ErrRefused, Err: errUntagged}
	}

	delete(fields, tagField)
	record.Body, _ = json.Marshal(fields) // They were decoded from JSON.
	return record, nil
}

// checkNotTagged refuses a table's record to a bundled engine whose DB has not seen the claim. Without the record's fence,
// its caller can neither overwrite nor delete it.
func checkNotTagged(record durable.StoredRecord) error {
	if !bytes.HasPrefix(record.Body, []byte(tagPrefix)) {
		return nil
	}

	// The body of another store may happen to begin like the tag.
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(record.Body, &fields) // What is not JSON has no fields.
	delete(fields, tagField)
	if !areOutboxFields(fields) {
		return nil
	}
	return &backends.Error{Class: backends.ErrRefused, Err: errTagged}
}
