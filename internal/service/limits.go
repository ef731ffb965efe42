package service

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/badinput"
	"github.com/goferry/goferry/internal/base/jsonvalue"
	"github.com/goferry/goferry/internal/service/envelope"
)

// This file decides which values may be stored. A value that is too large or too deeply nested must fail before its
// commit: once it is in a log, it could block every read of its key, or every delivery after it.
//
// The errors are permanent, so the fold does not retry them, and they fail only the request that is at fault.

// maxValueBytes is the size limit of a value that has no lower one.
const maxValueBytes = jsonvalue.MaxBytes

// limit bounds the JSON of one kind of value.
type limit struct {
	what  string // names the kind of value in errors
	bytes int
	depth int // of nested objects and arrays
}

// These limits apply whatever the definition sets. The stored format (package envelope) nests each kind of value at a
// different level, and the whole document must stay decodable. That is why the depths differ.
var (
	stateLimit        = limit{"state", maxValueBytes, envelope.MaxStateDepth}
	eventLimit        = limit{"event", maxValueBytes, envelope.MaxEventDepth}
	messageLimit      = limit{"message", maxValueBytes, envelope.MaxMessageDepth}
	compensationLimit = limit{"compensation", maxValueBytes, envelope.MaxCompensationDepth}
)

// strictest returns the lowest of the size settings, and at most maxValueBytes. A setting that is not positive
// sets no limit.
func strictest(settings ...int) int {
	bytes := maxValueBytes
	for _, setting := range settings {
		if setting > 0 {
			bytes = min(bytes, setting)
		}
	}
	return bytes
}

// commandLimit returns the limit for commands. The lanes take the length of a command's JSON as its weight, so their
// limits on weight bound its size too.
func (d Definition) commandLimit() limit {
	bytes := strictest(d.MaxCommandBytes, d.Lanes.MaxWeight, d.Lanes.MaxQueuedWeight)
	return limit{"command", bytes, envelope.MaxCommandDepth}
}

// stateLimitAfter returns the limit for a key's next state, given the JSON of the state that is stored. A key whose
// state already exceeds MaxStateBytes stays usable, as long as the state does not grow.
func (d Definition) stateLimitAfter(stored envelope.JSON) limit {
	l := stateLimit
	l.bytes = max(strictest(d.MaxStateBytes), len(stored))
	return l
}

// checkNextState rejects next if it may not replace stored. The command is to blame for the size only if what it adds
// exceeds MaxStateBytes by itself. Otherwise earlier commands have filled the state, which is the operator's problem.
func (d Definition) checkNextState(stored, next envelope.JSON) error {
	err := d.stateLimitAfter(stored).checkEncoded(next)

	growth := len(next) - len(stored)
	if errors.Is(err, backends.ErrTooLarge) && growth <= strictest(d.MaxStateBytes) {
		return badinput.Shared(err)
	}
	return err
}

// weigher returns the function that gives the lanes the weight of a request: the length of its command's JSON. The
// weight is capped at what the lanes accept. A build with higher limits may have committed a larger message, and that
// message must still be delivered.
func (m *Model) weigher() func(request) int {
	maxWeight := strictest(m.Lanes.MaxWeight, m.Lanes.MaxQueuedWeight)
	return func(r request) int { return min(len(r.Command.Data), maxWeight) }
}

// checkValue rejects a value that is far beyond the limit, so that no memory or stack is spent on encoding it. It only
// estimates the size, so the caller must still pass the JSON to checkEncoded.
func (l limit) checkValue(value reflect.Value) error {
	err := jsonvalue.CheckBounds(value, l.bytes)
	switch {
	case errors.Is(err, jsonvalue.ErrTooLong):
		return l.tooLarge()
	case err != nil:
		return l.invalid(err)
	}
	return nil
}

// checkEncoded rejects JSON that is longer or more deeply nested than l allows.
func (l limit) checkEncoded(encoded envelope.JSON) error {
	switch {
	case len(encoded) > l.bytes:
		return l.tooLarge()
	case jsonvalue.Deeper(encoded, l.depth):
		return l.invalid(fmt.Errorf("it is nested more than %d levels deep", l.depth))
	}
	return nil
}

// tooLarge returns the permanent error for a value whose JSON exceeds l.bytes.
func (l limit) tooLarge() error {
	return fmt.Errorf("%w: %s %w: its JSON has more than %d bytes", ErrInvalid, l.what, backends.ErrTooLarge, l.bytes)
}

// invalid returns the permanent error for a value that cannot be stored for any other cause.
func (l limit) invalid(cause error) error {
	return fmt.Errorf("%w: %s %w: %w", ErrInvalid, l.what, backends.ErrInvalid, cause)
}
