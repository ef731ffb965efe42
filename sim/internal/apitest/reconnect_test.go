package apitest_test

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/goferry/goferry/outbox"
)

// The stores in this file hide only an error of connecting, or hide an error and then pause.

func readUnlessGreetingFails(b *bucket, ctx context.Context, key string) (roster, error) {
	r, err := readRoster(b, ctx, key)
	if errors.Is(err, errFirstGreeting) {
		return roster{}, nil
	}
	return r, err
}

func putUnlessRefused(b *bucket, ctx context.Context, key string, names []string) []error {
	errs := putRows(b, ctx, key, names)
	for i, err := range errs {
		if errors.Is(err, syscall.ECONNREFUSED) {
			errs[i] = nil
		}
	}
	return errs
}

// commitUnlessRefused gives a table a sixth request that takes a refused connection for a success.
func commitUnlessRefused(table stateTable) outbox.Table[payment] {
	return outbox.Atomic(table, func(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[payment]) (string, error) {
		if _, _, err := table.Get(ctx, key); errors.Is(err, syscall.ECONNREFUSED) {
			return "unknown", nil
		}
		return "", errors.ErrUnsupported
	})
}

func TestHiddenErrorsOfConnectingAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("cuts hundreds of connections")
	}

	const cut, refused = "a new one was cut, ", "refused connections, "
	greeting := webClient{greetings: 2}

	tests := []struct {
		name, part string
		test       func(*testing.T)
		want       string
	}{
		{"Get, a refusal", "", webTable{careless: carelessAPI{absent: "record", only: syscall.ECONNREFUSED}}.test, refused + "Table.Get returned no error"},
		{"Find, a greeting", "", webTable{client: greeting, careless: carelessAPI{absent: "row", only: errFirstGreeting}}.test, cut + "Table.Find returned the rows"},
		{"Insert, a refusal", "", webTable{careless: carelessAPI{exists: "row", only: syscall.ECONNREFUSED}}.test, refused + "Table.Insert reported"},
		{"Insert, a login", "", webTable{client: greeting, careless: carelessAPI{saved: "row", only: errLaterGreeting}}.test, cut + "Table.Insert reported"},
		{"commit, a refusal", "six_requests$/^", webTable{wrap: commitUnlessRefused}.test, refused + "Table.Swap or the commit of outbox.Atomic returned no error"},
		{"Read, a greeting", "", overTheWeb(variant{read: readUnlessGreetingFails}.kit(), greeting), cut + "Read returned []"},
		{"put, a refusal", "", overTheWeb(variant{put: putUnlessRefused}.kit(), webClient{}), refused + "put returned no error"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			t.Parallel()
			mustGoRedSaying(t, test.part+lostRequests, test.want, "errors of connecting")
		})
	}
}

// Get hides the error, and Find waits until the client has reconnected. A context that ended before would make it fail.
func TestALieBeforeALongPauseIsNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for a client that pauses")
	}

	if os.Getenv(isFailing) != "" {
		webTable{client: webClient{pauses: 3500 * time.Millisecond}, careless: carelessAPI{absent: "record"}}.test(t)
		return
	}
	mustGoRedSaying(t, lostRequests, "when its connection was cut, Table.Get returned no error")
}
