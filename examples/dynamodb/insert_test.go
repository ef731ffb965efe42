package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
)

// firstRowsServer accepts some rows, and answers all later requests with an error. It is also the SDK's HTTP client,
// because sockets do not work in virtual time.
type firstRowsServer struct {
	accepts int
	code    string // of the error

	mu      sync.Mutex
	written map[string]bool // guarded by mu; has the sort key of every row that was sent
}

func (s *firstRowsServer) Do(r *http.Request) (*http.Response, error) {
	var put struct{ Item map[string]struct{ S string } }
	if err := json.NewDecoder(r.Body).Decode(&put); err != nil {
		return nil, err
	}
	time.Sleep(10 * time.Millisecond)

	s.mu.Lock()
	defer s.mu.Unlock()

	accepted := s.accepts > 0
	s.accepts--
	s.written[put.Item["sk"].S] = accepted

	reply := httptest.NewRecorder()
	if !accepted {
		reply.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(reply, `{"__type": %q}`, s.code)
	}
	return reply.Result(), nil
}

// insertRows sends n rows to s, and checks that those which were not written, and only those, get an error.
func (s *firstRowsServer) insertRows(t *testing.T, n int) []error {
	t.Helper()
	s.written = map[string]bool{}

	ledger := openAt("http://dynamodb.invalid", "ledger")
	ledger.client = dynamodb.New(ledger.client.Options(), func(options *dynamodb.Options) { options.HTTPClient = s })

	ids := make([]string, n)
	for i := range ids {
		ids[i] = fmt.Sprint("p", i)
	}

	errs := ledger.Insert(t.Context(), "ann", entriesOf(ids...))
	for i, id := range ids {
		wantEqual(t, errs[i] == nil, s.written[idPrefix+id])
	}
	return errs
}

func TestInsertStopsAtAThrottleThatLasts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const accepted = 20
		server := &firstRowsServer{accepts: accepted, code: overCapacity}

		for _, err := range server.insertRows(t, 100) {
			if err != nil && !isThrottle(err) {
				t.Errorf("got %v, want a throttle", err)
			}
		}
		wantEqual(t, len(server.written), accepted+insertsAtOnce)
	})
}

func TestInsertGoesOnAfterOtherErrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &firstRowsServer{accepts: 20, code: "ValidationException"}

		server.insertRows(t, 100)

		wantEqual(t, len(server.written), 100)
	})
}
