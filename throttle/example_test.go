package throttle_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/throttle"
)

// throttled is a reply with status 429.
type throttled struct{ after time.Duration }

func (t throttled) Error() string             { return "too many requests" }
func (t throttled) RetryAfter() time.Duration { return t.after }

func isThrottle(err error) bool {
	_, ok := errors.AsType[throttled](err)
	return ok
}

// send is the function through which the store makes all its requests.
func send(ctx context.Context, method, url, body string) (status int, err error) {
	return throttle.Retry(ctx, isThrottle, func(ctx context.Context) (int, error) {
		return sendOnce(ctx, method, url, body)
	})
}

// sendOnce builds a new request, with a timeout of its own.
func sendOnce(ctx context.Context, method, url, body string) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, &backends.Error{Class: backends.ErrUnknown, Err: err}
	}
	defer reply.Body.Close()

	if reply.StatusCode == http.StatusTooManyRequests {
		return 0, &backends.Error{Class: backends.ErrRefused, Err: throttled{retryAfter(reply.Header)}}
	}
	return reply.StatusCode, nil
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

// A server throttles the first two attempts of a write. examples/quota has a whole store.
func ExampleRetry() {
	var attempts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) <= 2 {
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer server.Close()

	status, err := send(context.Background(), http.MethodPut, server.URL+"/ann", `{"Balance":500}`)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("status", status, "after", attempts.Load(), "attempts")
	// Output: status 200 after 3 attempts
}
