package fold_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/blame"
	"github.com/goferry/goferry/internal/base/callctx"
)

// ofClass returns an error of a bundled store that the fold retries.
func ofClass(class error) error {
	return &backends.Error{Class: class, Err: &storeError{what: "cause"}}
}

// distrustedError is like an outbox's error for a write to a user's table.
type distrustedError struct{ error }

func (e distrustedError) Unwrap() error    { return e.error }
func (e distrustedError) NotWritten() bool { return false }

// failingWrites returns the error of a call whose attempts have writes that fail with errs.
func failingWrites(t *testing.T, errs ...error) error {
	s := &store{onWrite: func(n int) error { return errs[n-1] }}
	return assert.Err(call(t, s, len(errs)-1, "a"))
}

// wantClass checks that err matches exactly one class.
func wantClass(t *testing.T, err, want error) {
	t.Helper()
	classes := []error{backends.ErrConflict, backends.ErrRefused, backends.ErrUnknown}
	got := slices.DeleteFunc(classes, func(class error) bool { return !errors.Is(err, class) })
	assert.EqualSlices(t, got, []error{want})
}

func TestWrappedErrors_TheClassIsThatOfTheWholeCall(t *testing.T) {
	t.Parallel()
	refusal, rival, unknown := ofClass(backends.ErrRefused), ofClass(backends.ErrConflict), ofClass(backends.ErrUnknown)

	tests := map[string]struct {
		writes []error
		want   error
	}{
		"an outage":                    {[]error{refusal, refusal}, backends.ErrRefused},
		"a conflict and an outage":     {[]error{rival, refusal}, backends.ErrRefused},
		"contention":                   {[]error{rival, rival}, backends.ErrConflict},
		"a lost reply and an outage":   {[]error{unknown, refusal, refusal}, backends.ErrUnknown},
		"a lost reply and a conflict":  {[]error{unknown, rival}, backends.ErrUnknown},
		"no class and an outage":       {[]error{&storeError{what: "reset"}, refusal}, backends.ErrUnknown},
		"a table's refusals":           {[]error{distrustedError{refusal}, distrustedError{refusal}}, backends.ErrRefused},
		"a table's conflicts":          {[]error{distrustedError{rival}, distrustedError{rival}}, backends.ErrConflict},
		"a resent write and an outage": {[]error{distrustedError{rival}, refusal}, backends.ErrUnknown},
		"a lost reply among conflicts": {[]error{unknown, distrustedError{rival}}, backends.ErrUnknown},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) { wantClass(t, failingWrites(t, test.writes...), test.want) })
	}
}

func TestWrappedErrors_AnInputThatWasFoundIsNotRefused(t *testing.T) {
	t.Parallel()

	t.Run("undecodable", func(t *testing.T) {
		undecodable := &backends.Error{Class: backends.ErrRefused, Err: backends.ErrUndecodable}
		s := &store{onRead: func(int) error { return blame.Accepted([]string{"a"}, undecodable) }}

		err := assert.Err(call(t, s, 0, "a"))
		wantClass(t, err, backends.ErrUnknown)
		assert.ErrorIs(t, err, backends.ErrUndecodable)
		assert.Equal(t, failure.IsPermanent(err), true)

		wantClass(t, assert.Err(call(t, s, 0, "b")), backends.ErrRefused)
	})

	t.Run("unconfirmed", func(t *testing.T) {
		s := noting(func(ctx context.Context) error {
			callctx.ConfirmLater(ctx, func(context.Context) error { return ofClass(backends.ErrRefused) })
			return nil
		})
		s.record = record{1, []string{"a"}}

		wantClass(t, assert.Err(call(t, s, 0, "a")), backends.ErrUnknown)
	})
}

type throttledError struct{}

func (throttledError) Error() string             { return "429" }
func (throttledError) RetryAfter() time.Duration { return time.Second }

// reaches walks the tree of err without errors.Is, as error trackers do.
func reaches(err, target error) bool {
	switch e := any(err).(type) {
	case interface{ Unwrap() error }:
		return reaches(e.Unwrap(), target)
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), func(inner error) bool { return reaches(inner, target) })
	}
	return errors.Is(err, target)
}

func TestWrappedErrors_AfterALostReplyTheLastFailureIsStillFound(t *testing.T) {
	t.Parallel()
	last := &backends.Error{Class: backends.ErrRefused, Err: throttledError{}}
	s := &store{}
	s.onWrite = func(int) error {
		s.onRead = func(int) error { return fmt.Errorf("get: %w", last) }
		return lost
	}

	err := assert.Err(call(t, s, 1, "a"))

	assert.EqualSlices(t, s.record.log, []string{"a"})
	wantClass(t, err, backends.ErrUnknown)
	assert.ErrorIs(t, err, last)
	assert.Equal(t, failure.After(err), time.Second)
	assert.Equal(t, reaches(err, throttledError{}), true)

	found, _ := errors.AsType[*backends.Error](err)
	assert.Equal(t, found, last)
}

// The record that a driver quotes has the inputs of other callers.
func TestAnErrorOmitsOnlyTheValuesThatADriverQuotes(t *testing.T) {
	t.Parallel()

	// What is between < and > is a value.
	for _, message := range []string{
		`ERROR: invalid input syntax for type bigint: "<a "secret">" (SQLSTATE 22P02)`,
		`ERROR: value "<98765432100>" is out of range for type integer (SQLSTATE 22003)`,
		`FEHLER: ungültige Eingabesyntax für Typ integer: »<secret>« (SQLSTATE 22P02)`,
		`pq: invalid input value for enum mood: "<secret>"`,
		`pq: value "<98765432100>" is out of range for type integer (22003)`,
		`failed to encode args[2]: unable to encode <"secret"> into text format for int8 (OID 20): cannot find encode plan`,
		`can't scan into dest[0] (col: cents): <98765432100> is greater than maximum value for int32`,
		`can't scan into dest[0] (col: cents): strconv.ParseInt: parsing "<secret>": invalid syntax`,
		`sql: Scan error on column index 1, name "cents": converting driver.Value type []uint8 ("<98.76>") to a int: invalid syntax`,
		`sql: Scan error on column index 1, name "paid": sql/driver: couldn't convert "<secret>" into type bool`,
		"Error 1062 (23000): Duplicate entry '<a' for key \nsecret>' for key 'entry.card'",
		`Error 1366 (HY000): Incorrect integer value: '<secret>' for column 'cents' at row 1`,
		`Error 1292 (22007): Truncated incorrect DOUBLE value: '<secret>'`,
		`write exception: write errors: [E11000 duplicate key error index: card_1 dup key: {< card: "secret" >}]`,
		`write exception: write errors: [Document failed validation: {"details": {"operatorName": "maxItems","consideredValue": <["secret"]}>}]`,
		`write exception: write errors: [Can't extract geo keys: {< _id: "secret", at: { lat: 98 } >} out of bounds]`,
		`bulk write exception: write errors: [Document failed validation: {<"failingDocumentId": "a","details": {}}, E11000 dup key: { _id: "b" >}]`,
		`error decoding key cents: <98765432100> overflows int32`,
		`pq: time zone "<secret>" not recognized (22023)`,
		`pq: "<98765e999>" is out of range for type double precision (22003)`,
		`can't scan into dest[0]: cannot convert <&{9876543 -2 false finite true}> to integer`,
		`can't scan into dest[0] (col: cents): cannot losslessly convert <98765.5> to int64`,
		`can't scan into dest[0] (col: body): json: cannot unmarshal number <98765.43> into Go struct field .Cents of type int`,
		`can't scan into dest[0] (col: id): <cannot parse UUID secret>`,
		`sql: Scan error on column index 1, name "cents": <can't convert secret to decimal>`,
		`sql: converting argument $1 type: <secret is no card number>`,

		`ERROR: value too long for type character varying(20) (SQLSTATE 22001)`,
		`ERROR: character with byte sequence 0xe2 0x82 0xac in encoding "UTF8" has no equivalent in encoding "LATIN1" (SQLSTATE 22P05)`,
		`pq: invalid byte sequence for encoding "UTF8": 0x00 (22021)`,
		`sql: converting argument $1 type: unsupported type main.Card, a struct`,
		`can't scan into dest[0] (col: body): json: cannot unmarshal string into Go struct field .Cents of type int`,
		`can't scan into dest[0] (col: body): cannot scan NULL into *string`,
		`ERROR: relation "entry" does not exist (SQLSTATE 42P01)`,
		`ERROR: syntax error at or near "WHERE" (SQLSTATE 42601)`,
		`pq: null value in column "body" violates not-null constraint`,
		`Error 1048 (23000): Column 'owner' cannot be null`,
		`sql: Scan error on column index 1, name "token": converting NULL to string is unsupported`,
		`can't scan into dest[0] (col: body): cannot scan jsonb (OID 3802) in text format into *int`,
	} {
		cause := errors.New(markedValue.ReplaceAllString(message, "$1"))
		err := failingWrites(t, cause)

		want := `fold: write "k" (attempts: 1, outcome unknown): ` + markedValue.ReplaceAllString(message, "...")
		assert.Equal(t, err.Error(), want)
		assert.ErrorIs(t, err, cause)
	}
}

var markedValue = regexp.MustCompile(`(?s)<(.*)>`)

func TestAnErrorOmitsAReasonThatRepeatsTheValue(t *testing.T) {
	t.Parallel()
	cause := errors.New("unable to encode 98765 into binary format for int2 (OID 21): 98765 is greater than maximum value for int2")
	err := &fold.Error{Phase: fold.Writing, Attempts: 1, Err: cause}

	assert.Equal(t, err.Error(), "fold: write (attempts: 1): unable to encode ... into binary format for int2 (OID 21)")
}

func TestAnErrorKeepsTheRuleOfAValidatorBetweenItsValues(t *testing.T) {
	t.Parallel()
	const message = `write exception: write errors: [Document failed validation: ` +
		`{"failingDocumentId": %s,"details": {"propertyName": "notes","consideredValue": %s}]`
	err := &fold.Error{Phase: fold.Writing, Attempts: 1, Err: fmt.Errorf(message, `"ann"`, `["secret"]}`)}

	assert.Equal(t, err.Error(), "fold: write (attempts: 1): "+fmt.Sprintf(message, "...", "..."))
}
