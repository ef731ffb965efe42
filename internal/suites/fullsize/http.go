package fullsize

import (
	"errors"
	"net/http"
)

// errConnectionReset has no class, because the store under test must classify it.
var errConnectionReset = errors.New("connection reset by peer")

// Transport is the network of a run as an [http.RoundTripper], for a store that has an HTTP client of its own.
type Transport struct {
	Run *Run
	// Next reaches the server.
	Next http.RoundTripper
	// IsWrite selects the requests that can lose their replies. They have landed if their status is 200.
	IsWrite func(request *http.Request) bool
}

// RoundTrip implements [http.RoundTripper].
func (t Transport) RoundTrip(request *http.Request) (reply *http.Response, err error) {
	if !t.IsWrite(request) {
		t.Run.Read(func() { reply, err = t.Next.RoundTrip(request) })
		return reply, err
	}

	lost := t.Run.Write(request.Context(), func() bool {
		reply, err = t.Next.RoundTrip(request)
		return err == nil && reply.StatusCode == http.StatusOK
	})
	if lost != nil {
		_ = reply.Body.Close()
		return nil, errConnectionReset
	}
	return reply, err
}
