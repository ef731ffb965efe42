package main

import (
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

// request returns the status line and the body of a response. With a body it is a POST.
func request(t *testing.T, i *instances.Instance, path, id, body string) string {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(t.Context(), method, i.URL()+path, strings.NewReader(body))
	assert.Must(t, err)
	req.Header.Set("Idempotency-Key", id)
	res, err := http.DefaultClient.Do(req)
	assert.Must(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	assert.Must(t, err)
	return res.Status + " " + string(text)
}

// The account starts in the format of the previous release. Every request is repeated after a crash.
func TestResultsAreFinal(t *testing.T) {
	t.Parallel()
	const (
		entries = "/accounts/alice/entries"
		old     = `{"account":"alice","id":"old","cents":100,"number":0,"balance":100}`
		deposit = `{"account":"alice","id":"in","cents":900,"number":1,"balance":1000}`
	)
	path := filepath.Join(t.TempDir(), "accounts.db")
	db, err := sqlite.Open(t.Context(), path, sqlite.Config{})
	assert.Must(t, err)
	_, _, err = db.Kind("accounts").CommitLog(t.Context(), "alice", 0, []byte("100"), []durable.StoredEntry{{ID: "old", Body: []byte(old)}})
	assert.Must(t, errors.Join(err, db.Close()))
	tests := []struct{ path, id, body, want string }{
		{entries, "old", `{"cents":100}`, old},
		{entries, "out", `{"cents":-500}`, "422 "},
		{entries, "in", `{"amount":900}`, `400 Bad Request "the field cents`},
		{entries, "in", `{"cents":null}`, `400 Bad Request "the field cents`},
		{entries, "", `{"cents":900}`, `400 Bad Request "the header Idempotency-Key`},
		{entries, "in", `{"cents":900}`, deposit},
		{entries, "out", `{"cents":-500}`, "422 "},
		{entries, "out", `{"cents":-1}`, "409 "},
		{entries + "/out?wait=30s", "", "", "404 "},
		{entries + "/in?wait=30s", "", "", "200 "},
		{entries, "", "", "[" + deposit + "," + old + "]"},
		{"/accounts/bob/entries", "zero", `{"cents":0}`, `"balance":0`},
	}
	for _, name := range []string{"first run", "after a crash"} {
		t.Run(name, func(t *testing.T) { // In order: both use one file.
			var i instances.Instance
			i.Start(t, "sqlite:"+path)
			defer i.Kill()
			for _, tt := range tests {
				if got := request(t, &i, tt.path, tt.id, tt.body); !strings.Contains(got, tt.want) {
					t.Errorf("%s %s %s: got %s, want %s", tt.path, tt.id, tt.body, got, tt.want)
				}
			}
		})
	}
}

func TestLivenessDuringAnOutage(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	server := instances.Postgres(t)
	var i instances.Instance
	i.Start(t, server.ConnString("postgres"))
	defer i.Kill()
	server.Kill()
	instances.Await(t, "failed scan in the metrics", func() bool {
		return strings.Contains(request(t, &i, "/metrics", "", ""), "goferry_sweeper_rounds_total{error_type")
	})
	for path, want := range map[string]string{"/healthz": "200 ", "/readyz": "503 "} {
		if got := request(t, &i, path, "", ""); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}
