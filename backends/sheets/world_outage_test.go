package sheets_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
)

// outage is a transport that fails the requests of one method if they name a canonical sheet.
type outage struct {
	name   string
	method string
	status int // 0 for a broken connection
	next   http.RoundTripper
}

var outages = []outage{
	{name: "table reads get 503", method: http.MethodGet, status: http.StatusServiceUnavailable},
	{name: "table writes get 503", method: http.MethodPost, status: http.StatusServiceUnavailable},
	{name: "table writes get 429", method: http.MethodPost, status: http.StatusTooManyRequests},
	{name: "table writes are cut off", method: http.MethodPost},
}

func (o outage) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
	}

	switch {
	case r.Method != o.method || !strings.Contains(r.URL.RawQuery+string(body), "_typed_sheets_data_"):
		return o.next.RoundTrip(r)
	case o.status == 0:
		return nil, io.ErrUnexpectedEOF
	}
	return &http.Response{StatusCode: o.status, Body: http.NoBody}, nil
}

// processIn opens the queue as a new process would during an outage.
func (w world) processIn(o outage) *sheets.Queue {
	w.Helper()
	o.next = w.server.Client().Transport
	service, err := sheetsv4.NewService(context.Background(), option.WithHTTPClient(&http.Client{Transport: o}))
	assert.Must(w, err)

	q := sheets.Open(service, w.id, sheets.Config{})
	*w.opened = append(*w.opened, q)
	return q
}
