package sheets_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
)

// captureLog collects what the default logger gets. A test that calls it cannot be parallel.
func captureLog(t *testing.T) *bytes.Buffer {
	before := slog.Default()
	t.Cleanup(func() { slog.SetDefault(before) })

	log := new(bytes.Buffer)
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	return log
}

// rewriting is a transport that changes the bodies of the responses to writes.
type rewriting struct {
	next    http.RoundTripper
	rewrite func(body []byte) []byte
}

func (r rewriting) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err != nil || !strings.HasSuffix(request.URL.Path, ":batchUpdate") {
		return response, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	response.Body = io.NopCloser(bytes.NewReader(r.rewrite(body)))
	return response, err
}

// replaceInResponses makes the responses to writes show another value in place of one.
func (l live) replaceInResponses(written, shown any) {
	from, err := json.Marshal(written)
	assert.Must(l, err)
	to, err := json.Marshal(shown)
	assert.Must(l, err)
	l.next = rewriting{l.next, func(body []byte) []byte { return bytes.ReplaceAll(body, from, to) }}
}

func (l live) startUsers() *sheets.Queue {
	q := l.open(l.id, sheets.Config{Tables: []sheets.Table{users}})
	assert.Must(l, q.Initialize(l.Context()))
	return q
}

func TestAHealthyServiceCausesNoWarning(t *testing.T) {
	log := captureLog(t)
	t.Run("profiles", func(t *testing.T) {
		each(t, func(w world) {
			w.shown(w.start(), people("a")...)
			w.shown(w.start(), people("b")...)
		})
	})
	assert.Equal(t, log.String(), "")
}

func TestAlteredValuesAreLoggedAndStopNothing(t *testing.T) {
	for written, shown := range map[any]any{"'007": "007", " two\r\nlines ": " two\nlines ", 9007199254740991.0: 9007199254740990.0} {
		log := captureLog(t)
		inLive(t, func(l live) {
			l.replaceInResponses(written, shown)
			l.shown(l.startUsers(), people("a")...)
			l.wantRows("Users", "a|A|1")
		})

		if got := strings.Count(log.String(), "does not return values as they were written"); got != 1 {
			t.Errorf("%v: got %d warnings, want 1", shown, got)
		}
	}
}

func TestATableThatDiffersFromItsWriteIsLogged(t *testing.T) {
	log := captureLog(t)
	inLive(t, func(l live) {
		q := l.startUsers()
		l.enqueue(q, people("secret")...)
		l.replaceInResponses("secret", "older")
		l.processAll(q)
		l.wantRows(usersTitle, "secret|SECRET|1")
	})

	assert.Equal(t, strings.Count(log.String(), "an internal sheet is not as it was written"), 1)
	assert.Equal(t, strings.Contains(log.String(), "secret"), false)
}

func TestAStaleResponseIsNoDoubleCommit(t *testing.T) {
	log := captureLog(t)
	inLive(t, func(l live) {
		q := l.startUsers()

		// After the first response, each shows the spreadsheet of the one before.
		var previous json.RawMessage
		l.next = rewriting{l.next, func(body []byte) []byte {
			var response struct{ UpdatedSpreadsheet json.RawMessage }
			assert.Must(l, json.Unmarshal(body, &response))
			if previous != nil {
				body = bytes.Replace(body, response.UpdatedSpreadsheet, previous, 1)
			}
			previous = response.UpdatedSpreadsheet
			return body
		}}

		for _, tx := range people("a", "b") {
			out, err := q.Submit(l.Context(), tx)
			assert.Must(l, err)
			assert.Equal(l, out.Result.Verdict.Status, sheets.StatusDone)
		}
		l.wantRows(usersTitle, "a|A|1", "b|B|1")
		assert.Equal(l, l.status(q).Tampered, 0)
	})

	assert.Equal(t, strings.Count(log.String(), "the response to a write shows old data"), 1)
}
