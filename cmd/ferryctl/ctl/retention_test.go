package ctl_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// status returns the output of that command, with single spaces between columns.
func (s shop) status(args ...string) string {
	s.Helper()
	out, err := exec.Command("ferryctl", append([]string{"status", s.path}, args...)...).Output()
	assert.Must(s, err)
	return regexp.MustCompile(` +`).ReplaceAllString(string(out), " ")
}

// storeProgress stores the progress of a service's retention, whose last pass began some time ago.
func (s shop) storeProgress(service string, ago time.Duration, fields string) {
	s.Helper()
	state := fmt.Appendf(nil, `{"version":0,"state":{"began":%q%s}}`, time.Now().Add(-ago).Format(time.RFC3339), fields)
	entries := []durable.StoredEntry{{ID: "0", Body: []byte(`{"time":1}`)}}

	_, _, err := s.db.Kind("goferry.retention").CommitLog(s.Context(), service, 0, state, entries)
	assert.Must(s, err)
}

func TestStatusShowsTheLagOfRetention(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.run(counting(emptyRoute()), "k")
	assert.NotContains(s, s.status(), "RETENTION")
	assert.NotContains(s, s.status("-json"), "retention")

	s.storeProgress("orders", 10*24*time.Hour+time.Hour, fmt.Sprintf(`,"interval":%d,"failed":{"keys":7}`, 24*time.Hour))
	s.storeProgress("older", 5*24*time.Hour+time.Hour, "") // Earlier releases store no interval.

	const table = "\n\nRETENTION LAG LAST PASS SKIPPED\nolder - 5 days ago 0\norders 9 days 10 days ago 7\n"
	assert.Contains(s, s.status("-max-age", "1h"), table)
	assert.Contains(s, s.status("-kind", "orders"), "orders 9 days")
	assert.NotContains(s, s.status("-kind", "orders"), "older")
}

func TestStatusShowsTheRetentionOfARunningService(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.db = prefixed{s.db, "tenant."}
	s.runRetention(counting())

	var got struct {
		Retention []struct {
			Kind       string
			LagSeconds *float64
		}
	}
	assert.Must(s, json.Unmarshal([]byte(s.status("-json")), &got))

	if r := got.Retention; len(r) != 1 || r[0].Kind != "tenant.orders" || r[0].LagSeconds == nil || *r[0].LagSeconds != 0 {
		t.Errorf("got %+v, want tenant.orders without lag", r)
	}
}

// A pass that has not ended says nothing about the keys that it has yet to reach.
func TestStatusCountsFromTheLastCompletePass(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour

	interval := fmt.Sprintf(`,"interval":%d`, day)
	previous := fmt.Sprintf(`,"previous":%q`, time.Now().Add(-9*day-time.Hour).Format(time.RFC3339))
	running := fmt.Sprintf(`,"renewed":%q`, time.Now().Format(time.RFC3339))

	s := newShop(t)
	s.storeProgress("ahead", -day, interval)
	s.storeProgress("ended", 4*day+time.Hour, interval+previous)
	s.storeProgress("first", 4*day+time.Hour, interval+running)
	s.storeProgress("running", 4*day+time.Hour, interval+previous+running)

	const table = "ahead 0s 0s ago 0\nended 3 days 4 days ago 0\nfirst 3 days 4 days ago 0\nrunning 8 days 9 days ago 0\n"
	assert.Contains(s, s.status(), table)

	var got struct {
		Retention []struct{ LagSeconds, LastPassSeconds float64 }
	}
	assert.Must(s, json.Unmarshal([]byte(s.status("-json")), &got))

	hours := func(seconds float64) int { return int(seconds / 3600) }
	if r := got.Retention[3]; hours(r.LagSeconds) != 8*24+1 || hours(r.LastPassSeconds) != 9*24+1 {
		t.Errorf("got %+v, want an hour more than 8 and 9 days", r)
	}
}
