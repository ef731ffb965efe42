package bucket

import (
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// This file adds to an error what the headers of the refusal say, which the SDK leaves out.

// ignoredPause is the shortest Retry-After that is not obeyed. MinIO asks for 60 s with every 429 and 503, also if it is
// busy for a few milliseconds. To wait that long would fail all callers, and hold up the repair of their keys.
const ignoredPause = time.Minute

// withPause makes err ask for the pause in the header Retry-After, if it has one that is to be obeyed.
func withPause(err error) error {
	pause := pauseIn(headerOf(err))
	if pause <= 0 || pause >= ignoredPause {
		return err
	}
	return pauseError{err, pause}
}

// pauseIn reads a number of seconds, or a date by the server's clock. It returns 0 for anything else.
func pauseIn(header http.Header) time.Duration {
	value := header.Get("Retry-After")
	if value == "" {
		return 0
	}
	if seconds, err := strconv.ParseUint(value, 10, 16); err == nil {
		return time.Duration(seconds) * time.Second
	}

	until, untilErr := http.ParseTime(value)
	now, nowErr := http.ParseTime(header.Get("Date"))
	if untilErr != nil || nowErr != nil {
		return 0
	}
	return until.Sub(now)
}

type pauseError struct {
	error
	pause time.Duration
}

func (e pauseError) Unwrap() error             { return e.error }
func (e pauseError) RetryAfter() time.Duration { return e.pause }

// withRegion names the bucket's region in err, if the request may have failed because the client has another. S3 answers
// such a request with a redirect, or calls its signature malformed.
func (b *Bucket) withRegion(err error) error {
	switch Status(err) {
	case http.StatusMovedPermanently, http.StatusTemporaryRedirect, http.StatusBadRequest:
	default:
		return err
	}

	actual, configured := headerOf(err).Get("X-Amz-Bucket-Region"), b.Client.Options().Region
	if actual == "" || actual == configured {
		return err
	}
	return fmt.Errorf("the bucket is in the region %.64q, but the client has %q: %w", actual, configured, err)
}
