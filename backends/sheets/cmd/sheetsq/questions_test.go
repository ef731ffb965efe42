package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/internal/assert"
)

// earlyRanges is a transport to a service that checks the response ranges of a batch before it applies it.
type earlyRanges struct{ shop }

func (e earlyRanges) RoundTrip(r *http.Request) (*http.Response, error) {
	var batch sheetsv4.BatchUpdateSpreadsheetRequest
	if r.Method == http.MethodPost {
		body, err := io.ReadAll(r.Body)
		assert.Must(e.t, err)
		assert.Must(e.t, json.Unmarshal(body, &batch))
		r = r.Clone(r.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
	}

	service, err := e.Service(r.Context())
	assert.Must(e.t, err)
	if _, err := service.Spreadsheets.Get(e.id).Ranges(batch.ResponseRanges...).Do(); err != nil {
		return &http.Response{StatusCode: http.StatusBadRequest, Body: http.NoBody}, nil
	}
	return e.Client().Transport.RoundTrip(r)
}

func TestProbeNoticesRangesThatAreResolvedEarly(t *testing.T) {
	inShop(t, func(s shop) {
		ctx := s.t.Context()
		grown := questions[slices.IndexFunc(questions, func(q question) bool { return strings.Contains(q.ask, "added to the grid") })]
		for want, transport := range map[string]http.RoundTripper{yes: s.Client().Transport, no: earlyRanges{s}} {
			service, err := sheetsv4.NewService(ctx, option.WithHTTPClient(&http.Client{Transport: transport}))
			assert.Must(s.t, err)
			p, err := newProber(ctx, service, s.id, 0)
			assert.Must(s.t, err)

			assert.Must(s.t, p.withScratch(ctx, func() error {
				got, err := grown.try(p, ctx)
				assert.Equal(s.t, got, want)
				return err
			}))
		}
	})
}
