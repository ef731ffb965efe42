//go:build unix

package instances

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// CheckAlertsOf starts an instance of program on SQLite, and checks that it passes its probes and exports
// every metric and label value that the Prometheus rules in file use.
// Each function of warmUp is called first, with the address of the instance.
func CheckAlertsOf(t *testing.T, program, file string, warmUp ...func(url string)) {
	t.Helper()
	rules, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	i := Instance{Program: program}
	i.Start(t, "sqlite:"+filepath.Join(t.TempDir(), "alerts.db"))
	defer i.Kill()
	for _, call := range warmUp {
		call(i.URL())
	}
	var metrics string
	Await(t, "metrics of the sweeper", func() bool { // Reported after the first round.
		metrics = i.get(t, "/metrics")
		return strings.Contains(metrics, "goferry_sweeper_stuck")
	})
	i.get(t, "/healthz")
	i.get(t, "/readyz")
	names := regexp.MustCompile(`goferry_\w+(="[^"]*")?`).FindAllString(string(rules), -1)
	if len(names) == 0 {
		t.Error("there are no rules")
	}
	for _, name := range names {
		if strings.HasPrefix(name, "goferry_retention_") {
			continue // The examples run without a retention policy, so this needs a test of its own.
		}
		if !regexp.MustCompile(`[\n{,]` + name + `[{=,}]`).MatchString(metrics) {
			t.Errorf("%s is not among the metrics", name)
		}
	}
}

func (i *Instance) get(t *testing.T, path string) string {
	t.Helper()
	response, err := http.Get(i.URL() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: got status %d, %v", path, response.StatusCode, err)
	}
	return string(body)
}
