package settle

import (
	"errors"

	"github.com/goferry/goferry/ferry"
)

// WithoutOutcome returns err without the words in which a ferry says whether it was written. It is for a caller that
// knows better and says so itself: a read writes nothing, and a retry that was not sent may follow an attempt that was.
// Only the text changes.
func WithoutOutcome(err error) error {
	failed, ok := errors.AsType[*ferry.Error](err)
	if !ok || failed.Err == nil {
		return err
	}
	return &rewordedError{err: err, text: failed.Err.Error()}
}

type rewordedError struct {
	err  error
	text string
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }
