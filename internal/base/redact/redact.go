// Package redact removes from errors the messages of common drivers that may quote row values.
//
// It cannot tell every harmless message from the others, so it also hides some that a developer needs. Use it only for an
// error that is stored or logged, or that reaches a caller although it may be about the row of another.
package redact

import "errors"

// Error returns err with the text of [Message]. It keeps the class and the causes of err, and returns err itself if there
// is nothing to remove.
func Error(err error) error {
	text, needed := shortened(err)
	if !needed {
		return err
	}
	return &redactedError{text: text, err: err}
}

// Needed reports whether the text of err, which may be nil, has something to remove.
func Needed(err error) bool {
	_, needed := shortened(err)
	return needed
}

// shortened returns the [Message] of err, and whether that has removed something which its store has not.
func shortened(err error) (text string, needed bool) {
	if _, done := errors.AsType[redactedByStore](err); done || err == nil {
		return "", false
	}

	text = Message(err)
	return text, text != oneLine(err.Error())
}

// redactedByStore is an error that a store has freed of values. The store knows its driver, so it keeps more of the text.
type redactedByStore interface {
	error
	Redacted()
}

type redactedError struct {
	text string
	err  error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.err }
