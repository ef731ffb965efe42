package service

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/jsonvalue"
)

// maxValueBytes is more than any bundled database stores in one row.
const maxValueBytes = 1 << 30

// limit bounds the JSON of one kind of value.
type limit struct {
	what         string // for errors
	bytes, depth int
}

var (
	stateLimit        = limit{"state", maxValueBytes, envelope.MaxStateDepth}
	eventLimit        = limit{"event", maxValueBytes, envelope.MaxEventDepth}
	messageLimit      = limit{"message", maxValueBytes, envelope.MaxMessageDepth}
	compensationLimit = limit{"compensation", maxValueBytes, envelope.MaxCompensationDepth}
)

// lowest returns the lowest of the settings that are positive, and at most maxValueBytes.
func lowest(settings ...int) int {
	bytes := maxValueBytes
	for _, setting := range settings {
		if setting > 0 {
			bytes = min(bytes, setting)
		}
	}
	return bytes
}

func (d Definition) commandLimit() limit {
	return limit{"command", lowest(d.MaxCommandBytes, d.Lanes.MaxWeight, d.Lanes.MaxQueuedWeight), envelope.MaxCommandDepth}
}

// stateLimitAfter returns the limit for the state that replaces stored, which may be larger than
// the setting allows.
func (d Definition) stateLimitAfter(stored envelope.JSON) limit {
	l := stateLimit
	l.bytes = max(lowest(d.MaxStateBytes), len(stored))
	return l
}

// weigher returns the weight function of the lanes. It caps the weight, because a message that a
// build with other limits has committed must still be delivered.
func (m *Model) weigher() func(request) int {
	most := lowest(m.Lanes.MaxWeight, m.Lanes.MaxQueuedWeight)
	return func(r request) int { return min(len(r.Command.Data), most) }
}

// checkValue refuses a value that is far beyond l, before encoding it takes memory or stack.
func (l limit) checkValue(value reflect.Value) error {
	switch err := jsonvalue.CheckBounds(value, l.bytes); {
	case errors.Is(err, jsonvalue.ErrTooLong):
		return l.tooLarge()
	case err != nil:
		return l.invalid(err)
	}
	return nil
}

func (l limit) checkEncoded(encoded envelope.JSON) error {
	switch {
	case len(encoded) > l.bytes:
		return l.tooLarge()
	case jsonvalue.Deeper(encoded, l.depth):
		return l.invalid(fmt.Errorf("it is nested more than %d levels deep", l.depth))
	}
	return nil
}

func (l limit) tooLarge() error {
	return fmt.Errorf("%w: %s %w: its JSON has more than %d bytes", ErrInvalid, l.what, backends.ErrTooLarge, l.bytes)
}

func (l limit) invalid(cause error) error {
	return fmt.Errorf("%w: %s %w: %w", ErrInvalid, l.what, backends.ErrInvalid, cause)
}
