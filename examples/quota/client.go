package quota

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/throttle"
)

// Client sends requests to an HTTP store that answers 429 beyond its quota.
type Client struct {
	// HTTP needs a Timeout, and must not retry a 429 itself.
	HTTP *http.Client
	URL  string
}

// send returns the body of the store's reply. It sends the request again while the store throttles it.
func (c Client) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	return throttle.Retry(ctx, isThrottle, func(ctx context.Context) ([]byte, error) {
		// Each attempt builds its own request, because a body can be read only once.
		request, err := http.NewRequestWithContext(ctx, method, c.URL+path, bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		return c.sendOnce(request)
	})
}

func isThrottle(err error) bool {
	_, ok := errors.AsType[throttled](err)
	return ok
}

// throttled is the cause of a refusal that asks for a pause.
type throttled struct{ after time.Duration }

func (t throttled) Error() string             { return "throttled" }
func (t throttled) RetryAfter() time.Duration { return t.after }

// tooManyRequests returns the error of a reply with the status 429.
func tooManyRequests(header http.Header) error {
	return &backends.Error{Class: backends.ErrRefused, Err: throttled{retryAfter(header)}}
}

// retryAfter returns the pause that a reply asks for, as a number of seconds or as a date. It is 0 if there is none.
func retryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")
	if date, err := http.ParseTime(value); err == nil {
		now, err := http.ParseTime(header.Get("Date")) // The server's clock may differ from ours.
		if err != nil {
			now = time.Now()
		}
		return max(date.Sub(now), 0)
	}

	seconds, _ := strconv.ParseUint(value, 10, 32) // With more bits, the duration could overflow.
	return time.Duration(seconds) * time.Second
}

func (c Client) sendOnce(request *http.Request) ([]byte, error) {
	reply, err := c.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()

	// Reading the body of a refusal too keeps the connection open for the next attempt.
	body, err := io.ReadAll(reply.Body)

	switch reply.StatusCode {
	case http.StatusOK:
		return body, err
	case http.StatusTooManyRequests:
		return nil, tooManyRequests(reply.Header)
	case http.StatusPreconditionFailed:
		return nil, backends.ErrConflict
	case http.StatusRequestEntityTooLarge:
		return nil, backends.ErrTooLarge
	default:
		// A 503 is no throttle, because it does not say that nothing was written.
		return nil, fmt.Errorf("the store answered with status %d", reply.StatusCode)
	}
}
