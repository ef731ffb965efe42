package sheets_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"cloud.google.com/go/auth"
	"golang.org/x/oauth2"
	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestSetupMistakesAreNamedAtOnce(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		for kind, want := range map[sheetstest.Kind]string{
			sheetstest.APIDisabled: "services enable", sheetstest.WrongScope: "auth/spreadsheets", sheetstest.Forbidden: "share the spreadsheet",
			sheetstest.OfficeFile: "Save as Google Sheets", sheetstest.Unauthenticated: "new key",
		} {
			for _, op := range []sheetstest.Op{sheetstest.OpGet, sheetstest.OpBatchUpdate} {
				w.server.Inject(op, 1, sheetstest.Fault{Kind: kind}) // A retry would succeed.
				_, err := w.process().Submit(w.Context(), people("a")[0])
				w.wantError(err, sheets.CodeConfiguration, want)
			}
		}
		w.id = "other"
		w.wantError(w.process().Initialize(w.Context()), sheets.CodeConfiguration, "no such spreadsheet")
	})
}

func TestExhaustedQuotaIsNamed(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		for write, code := range map[bool]sheets.Code{false: sheets.CodeInternalError, true: sheets.CodeUnknownOutcome} {
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				if c.Write == write {
					return sheetstest.Fault{Kind: sheetstest.TooManyRequests, Delay: 2 * time.Second}
				}
				return sheetstest.Fault{}
			})
			_, err := w.process().EnqueueTasks(w.Context(), people("a"), sheets.EnqueueOptions{})
			w.wantError(err, code, "quota is exhausted")
		}
	})
}

type failingTokens struct{ err error }

func (f failingTokens) Token() (*oauth2.Token, error) { return nil, f.err }

func TestRevokedKeysAreNotRetried(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		for status, code := range map[int]sheets.Code{400: sheets.CodeConfiguration, 503: sheets.CodeInternalError} {
			response := &http.Response{StatusCode: status}
			for _, cause := range []error{&oauth2.RetrieveError{Response: response}, &auth.Error{Response: response}} {
				client := &http.Client{Transport: &oauth2.Transport{Source: failingTokens{cause}, Base: w.server.Client().Transport}}
				service, err := sheetsv4.NewService(w.Context(), option.WithHTTPClient(client))
				assert.Must(w, err)
				w.wantCode(sheets.Open(service, w.id, sheets.Config{}).Initialize(w.Context()), code)
			}
		}
	})
}

func TestMissingCertificatesAreNamed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, sheetstest.Options{TB: t})
	web := httptest.NewUnstartedServer(w.server)
	web.Config.ErrorLog = log.New(io.Discard, "", 0)
	web.StartTLS()
	defer web.Close()
	service, err := sheetsv4.NewService(t.Context(), option.WithEndpoint(web.URL), option.WithHTTPClient(&http.Client{Transport: &http.Transport{}}))
	assert.Must(w, err)
	w.wantError(sheets.Open(service, w.id, sheets.Config{}).Initialize(t.Context()), sheets.CodeConfiguration, "CA certificates")
}
