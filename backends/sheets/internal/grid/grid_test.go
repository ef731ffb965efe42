package grid_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/internal/assert"
)

// answering is a transport that gives the same response to every request, and keeps the last
// request.
type answering struct {
	status int
	body   string
	sent   string
}

func (a *answering) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		sent, _ := io.ReadAll(r.Body)
		a.sent = string(sent)
	}
	return &http.Response{
		StatusCode: a.status, Body: io.NopCloser(strings.NewReader(a.body)), Request: r,
		Header: http.Header{"Content-Type": {"application/json"}},
	}, nil
}

func (a *answering) client(t *testing.T) *grid.Client {
	t.Helper()
	service, err := sheetsv4.NewService(t.Context(), option.WithHTTPClient(&http.Client{Transport: a}))
	assert.Must(t, err)
	return grid.NewClient(service, "book")
}

// Only a complete response about this spreadsheet proves that a write was applied, and only a 400
// that it was refused.
func TestWhatAnAnswerProves(t *testing.T) {
	t.Parallel()
	tests := []struct {
		status int
		body   string
		landed bool
		kind   grid.Kind
	}{
		{200, `{"spreadsheetId":"book","replies":[{}]}`, true, 0},
		{200, `{}`, false, grid.Unclear},
		{200, `{"spreadsheetId":"other","replies":[{}]}`, false, grid.Unclear},
		{200, `{"spreadsheetId":"book","replies":[]}`, false, grid.Unclear},
		{200, `{"spreadsheetId":"bo`, false, grid.Unclear},
		{200, `<html>`, false, grid.Unclear},
		{204, ``, false, grid.Unclear},
		{400, `{"error":{"code":400}}`, false, grid.Refused},
		{401, ``, false, grid.Denied}, {403, ``, false, grid.Denied}, {404, ``, false, grid.Denied},
		{409, ``, false, grid.Unclear}, {429, ``, false, grid.Throttled}, {500, ``, false, grid.Unclear}, {503, `<html>`, false, grid.Unclear},
	}
	for _, tt := range tests {
		client := (&answering{status: tt.status, body: tt.body}).client(t)
		_, err := client.Batch(t.Context(), []*sheetsv4.Request{grid.DeleteTab(1)})
		if (err == nil) != tt.landed {
			t.Errorf("%d %s: got %v, want landed %v", tt.status, tt.body, err, tt.landed)
		}
		failure, _ := errors.AsType[*grid.Failure](err)
		if !tt.landed && (failure == nil || failure.Kind != tt.kind) {
			t.Errorf("%d %s: got %+v, want kind %v", tt.status, tt.body, failure, tt.kind)
		}
	}
}

func TestARequestThatComesTooLateNamesTheLastFailure(t *testing.T) {
	t.Parallel()
	client := (&answering{status: 503}).client(t)
	requests := []*sheetsv4.Request{grid.DeleteTab(1)}
	if _, err := client.Batch(t.Context(), requests); err == nil {
		t.Fatal("the batch succeeded")
	}

	ended, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()

	for _, err := range []error{assert.Err(client.Read(ended, "A1")), assert.Err(client.Repeat(ended, requests))} {
		failure, ok := errors.AsType[*grid.Failure](err)
		if !ok || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(failure.Cause, "503") {
			t.Errorf("got %#v, want a timeout that names the status 503", err)
		}
	}
}

// Zero, false and an empty range end must not be left out on the wire.
func TestWhatIsSent(t *testing.T) {
	t.Parallel()
	server := &answering{status: 200, body: `{"spreadsheetId":"book"}`}
	requests := []*sheetsv4.Request{grid.Write(5, 2, 0, [][]any{{0.0, false, "", nil, "=1+1"}}), grid.DeleteRows(5, 1, 3)}
	_, _ = server.client(t).Batch(context.Background(), requests)
	var compact map[string]any
	assert.Must(t, json.Unmarshal([]byte(server.sent), &compact))
	for _, want := range []string{
		`{"userEnteredValue":{"numberValue":0}}`, `{"userEnteredValue":{"boolValue":false}}`,
		`{"userEnteredValue":{"stringValue":"=1+1"}}`, `"startIndex":0`, `"endIndex":3`,
	} {
		if !strings.Contains(server.sent, want) {
			t.Errorf("sent %s, want it to hold %s", server.sent, want)
		}
	}
	if strings.Contains(server.sent, "formulaValue") {
		t.Error("text was sent as a formula")
	}
}

func TestRanges(t *testing.T) {
	t.Parallel()
	tests := []struct{ got, want string }{
		{grid.Quote("it's"), "'it''s'"},
		{grid.Column(0), "A"}, {grid.Column(25), "Z"}, {grid.Column(26), "AA"}, {grid.Column(701), "ZZ"}, {grid.Column(702), "AAA"},
		{grid.Rows("Q", 2, 0, 19), "'Q'!A2:S"}, {grid.Rows("Q", 2, 5, 2), "'Q'!A2:B5"},
		{grid.ColumnRange("a!b", 2, 1, 0), "'a!b'!C1:C"}, {grid.ColumnRange("Q", 0, 3, 4), "'Q'!A3:A4"}, {grid.RowRange("Q", 1), "'Q'!1:1"},
	}
	for _, tt := range tests {
		assert.Equal(t, tt.got, tt.want)
	}
}

func TestEachReasonOfADenialHasItsOwnRemedy(t *testing.T) {
	t.Parallel()
	tests := []struct {
		status                int
		message, reason, want string
	}{
		{403, "The sheets.googleapis.com API requires a quota project, which is not set by default.", "SERVICE_DISABLED", "set-quota-project"},
		{403, "Caller does not have required permission to use project demo.", "USER_PROJECT_DENIED", "set-quota-project"},
		{400, "Project 'projects/demo' not found or deleted.", "USER_PROJECT_DENIED", "set-quota-project"},
		{403, "Google Sheets API has not been used in project 1 before or it is disabled.", "SERVICE_DISABLED", "services enable"},
		{403, "Request had insufficient authentication scopes.", "ACCESS_TOKEN_SCOPE_INSUFFICIENT", "lack a scope"},
		{403, "Permission denied on resource project demo.", "CONSUMER_INVALID", "deleted or misspelled"},
		{403, "Permission denied: Consumer 'projects/1' has been suspended.", "CONSUMER_SUSPENDED", "has suspended"},
		{403, "Request is prohibited by organization's policy.", "SECURITY_POLICY_VIOLATED", "VPC Service Controls"},
		{403, "Requests from this address are blocked.", "API_KEY_IP_ADDRESS_BLOCKED", "reason API_KEY_IP_ADDRESS_BLOCKED"},
	}

	// The service sends both forms of an error's details.
	const form = `{"error": {"code": %d, "message": %q, "errors": [{"reason": "forbidden"}], "details": [
		{"@type": "type.googleapis.com/google.rpc.Help"}, {"@type": "type.googleapis.com/google.rpc.ErrorInfo", "reason": %q}]}}`

	for _, tt := range tests {
		body := fmt.Sprintf(form, tt.status, tt.message, tt.reason)
		_, err := (&answering{status: tt.status, body: body}).client(t).Read(t.Context(), "A1")

		if f, ok := errors.AsType[*grid.Failure](err); !ok || f.Kind != grid.Denied || !strings.Contains(f.Cause, tt.want) {
			t.Errorf("%s: got %#v, want %s", tt.message, err, tt.want)
		}
	}
}
