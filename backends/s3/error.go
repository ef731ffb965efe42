package s3

import (
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// maxValueBytes bounds a key with its body, a view, and the rows of one write. A head is read and written whole, and
// must stay within Config.Timeout.
const maxValueBytes = 8 << 20

// checkSize fails if a value of so many bytes cannot be stored.
func checkSize(size int) error {
	if size <= maxValueBytes {
		return nil
	}

	cause := fmt.Errorf("%w: %d bytes, and the limit is %d", backends.ErrTooLarge, size, maxValueBytes)
	return &backends.Error{Class: backends.ErrRefused, Err: cause}
}

func conflict() error { return &backends.Error{Class: backends.ErrConflict} }

var errWrittenSince = errors.New("a reply may have been lost, and the key has been written too often since to tell")

// unknown returns err as the error of a write that may have had an effect. The result no longer has the class of err.
func unknown(err error) error {
	return &backends.Error{Class: backends.ErrUnknown, Err: causeOf(err)}
}

// causeOf returns err without its class.
func causeOf(err error) error {
	classified, ok := errors.AsType[*backends.Error](err)
	switch {
	case !ok:
		return err
	case classified.Err == nil:
		return errWrittenSince
	}
	return classified.Err
}

// isOutage reports whether a request has failed for a cause that does not depend on the head that it was made for.
func isOutage(err error) bool {
	return errors.Is(err, backends.ErrRefused) && !failure.IsPermanent(err)
}
