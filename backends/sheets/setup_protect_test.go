package sheets_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// wantProtection checks the protection of every internal sheet.
func (w world) wantProtection(want string) {
	w.Helper()
	quiet()
	service, err := w.server.Service(w.Context())
	assert.Must(w, err)
	view, err := grid.NewClient(service, w.id).Tabs(w.Context())
	assert.Must(w, err)
	for title, tab := range view.Tabs {
		got := strings.Join(slices.Sorted(slices.Values(tab.Guard.Editors)), " ")
		if tab.Guard.WarningOnly {
			got = "warning"
		}
		if strings.HasPrefix(title, "_typed") && got != want {
			w.Errorf("%s: got %q, want %q", title, got, want)
		}
	}
}

// fillFence makes the next commit move the fence to a new sheet.
func (w world) fillFence() {
	assert.Must(w, w.process().RepairFence(w.Context())) // It skips a thousand numbers.
	quiet()
	w.start()
	row := w.server.Rows(w.id, fenceTitle)[1]
	w.edit(func(e *sheetstest.Editor) {
		e.Tab(fenceTitle).SetRow(1, 3, row[3].(float64)-1000, row[4].(float64)-1000)
	})
}

func TestTheProtectionPolicyIsStoredInTheFile(t *testing.T) {
	t.Parallel()
	for _, profile := range []sheetstest.Profile{sheetstest.P1, sheetstest.P2} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, sheetstest.Options{TB: t, Profile: profile, Account: "me@x"})
			defer w.close()
			assert.Must(w, w.process(func(c *sheets.Config) { c.Editors = []string{"a@x"} }).Initialize(w.Context()))
			w.wantProtection("a@x me@x")
			w.fillFence()
			w.shown(w.process(), people("a")...)
			w.wantProtection("a@x me@x")
			assert.Must(w, w.process(func(c *sheets.Config) { c.Editors = []string{"b@x"} }).Initialize(w.Context()))
			w.wantProtection("a@x b@x me@x")
			assert.Must(w, w.process(func(c *sheets.Config) { c.WarnOnly = true }).Initialize(w.Context()))
			w.start()
			w.wantProtection("warning")
		})
	}
}

func TestARejectedProtectionStopsNoWrite(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		w.fillFence()
		w.failIf(sheetstest.Internal, func(c sheetstest.Call) bool { return bytes.Contains(c.Body, []byte("addProtectedRange")) })
		q := w.process()
		w.shown(q, people("a")...)
		w.wantRows("Users", "a|A|1")
		w.wantFindings(q, fenceTitle+": the sheet is not protected: call Initialize, or protect it")
	})
}

func TestTheWarningAboutProtectionNamesTheQuota(t *testing.T) {
	const quota, unprotected = "was not checked or renewed", "not protected as configured"
	tests := map[string]struct {
		fault sheetstest.Fault
		want  string
	}{
		"throttled":                    {sheetstest.Fault{Kind: sheetstest.TooManyRequests}, quota},
		"out of time during a retry":   {sheetstest.Fault{Kind: sheetstest.TooManyRequests, Delay: 7 * time.Second}, quota},
		"refused":                      {sheetstest.Fault{Kind: sheetstest.Internal}, unprotected},
		"out of time during an outage": {sheetstest.Fault{Kind: sheetstest.Unavailable, Delay: 7 * time.Second}, unprotected},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			log := captureLog(t)
			one(t, func(w world) {
				w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
					if bytes.Contains(c.Body, []byte("addProtectedRange")) {
						return test.fault
					}
					return sheetstest.Fault{}
				})
				w.start()
			})

			assert.Equal(t, strings.Count(log.String(), "WARN"), 1)
			assert.Contains(t, log.String(), test.want)
		})
	}
}
