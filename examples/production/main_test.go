//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
)

func TestMain(m *testing.M) { instances.Main(m, main) }

// The subtests share a database and a process, so they run in order.
func TestServer(t *testing.T) {
	t.Parallel()
	database := instances.Postgres(t)

	var s server
	s.Start(t, database.ConnString("postgres"))
	defer s.Kill()

	t.Run("deposits", func(t *testing.T) {
		assert.Equal(t, s.deposit(t, "a", "500"), answer{http.StatusOK, "balance: 500\n"})
		assert.Equal(t, s.deposit(t, "a", "500"), answer{http.StatusOK, "balance: 500\n"})
		assert.Equal(t, s.deposit(t, "a", "900").status, http.StatusConflict)
		assert.Equal(t, s.deposit(t, "b", "-900").status, http.StatusUnprocessableEntity)
		assert.Equal(t, s.deposit(t, "c", "many").status, http.StatusBadRequest)
		assert.Equal(t, s.deposit(t, "", "1").status, http.StatusBadRequest)
	})

	t.Run("metrics", func(t *testing.T) {
		badInput := regexp.MustCompile(`goferry_inputs_total{goferry_input_bad="true".*} 1\n`)

		var metrics string
		instances.Await(t, "metrics of the sweeper, the lag and the bad input", func() bool {
			metrics = s.get(t, "/metrics").body
			return strings.Contains(metrics, "goferry_sweeper_stuck") && strings.Contains(metrics, "goferry_view_lag") &&
				badInput.MatchString(metrics)
		})

		assert.Matches(t, metrics, `goferry_batch_failed_total{.*} 0\n`)
		checkAlerts(t, metrics)
	})

	t.Run("outage", func(t *testing.T) {
		assert.Equal(t, s.get(t, "/readyz").status, http.StatusOK)

		database.Kill()
		assert.Equal(t, s.get(t, "/readyz").status, http.StatusServiceUnavailable)
		assert.Equal(t, s.get(t, "/healthz").status, http.StatusOK)
		assert.Equal(t, s.deposit(t, "d", "1").status, http.StatusServiceUnavailable)

		metrics := s.get(t, "/metrics").body
		assert.Contains(t, metrics, "goferry_batch_failed_total")
		assert.NotContains(t, metrics, "goferry_view_lag_seconds") // LagUnknown fires on that.

		assert.Must(t, database.Run())
		instances.Await(t, "readiness", func() bool { return s.get(t, "/readyz").status == http.StatusOK })
		assert.Equal(t, s.deposit(t, "d", "1"), answer{http.StatusOK, "balance: 501\n"})
	})

	t.Run("stop", func(t *testing.T) { testStop(t, database.ConnString("postgres")) })
}

// testStop stops another server while it is reading a deposit, which must still be booked.
func testStop(t *testing.T, databaseURL string) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	listener := assert.Value(net.Listen("tcp", "127.0.0.1:0"))
	stopped := make(chan error, 1)
	go func() { stopped <- run(ctx, databaseURL, listener) }()

	client := assert.Value(net.Dial("tcp", listener.Addr().String()))
	defer client.Close()
	replies := bufio.NewReader(client)

	// The server says "100 Continue" once the handler asks for the body.
	fmt.Fprint(client, "POST /wallets/bob/deposits HTTP/1.1\r\nHost: test\r\nIdempotency-Key: a\r\nExpect: 100-continue\r\n",
		"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 7\r\n\r\n")
	assert.Contains(t, assert.Value(replies.ReadString('\n')), "100 Continue")

	stop()
	instances.Await(t, "closed listener", func() bool {
		return errors.Is(listener.(*net.TCPListener).SetDeadline(time.Time{}), net.ErrClosed)
	})

	fmt.Fprint(client, "cents=7")
	assert.Contains(t, string(assert.Value(io.ReadAll(replies))), "balance: 7")
	assert.NoError(t, <-stopped)
}

// checkAlerts checks that each rule finds its series, and that they have the same labels. Otherwise Prometheus would not
// compare them, and the rule would never fire.
func checkAlerts(t *testing.T, metrics string) {
	file := string(assert.Value(os.ReadFile("alerts.yml")))
	metricName := regexp.MustCompile(`goferry_\w+`)

	for _, rule := range strings.Split(file, "- alert: ")[1:] {
		rule = strings.ReplaceAll(rule, "goferry_input_bad", "") // This is a label, over which its rule sums.

		labels := map[string]bool{}
		for _, name := range metricName.FindAllString(rule, -1) {
			series := regexp.MustCompile(`\n`+name+`{(?:goferry_input_bad="\w+",)?(.*)}`).FindAllStringSubmatch(metrics, -1)
			if len(series) == 0 {
				t.Errorf("%s is not among the metrics", name)
			}
			for _, match := range series {
				labels[match[1]] = true
			}
		}

		if len(labels) != 1 {
			t.Errorf("%s: got the labels %v, want one set", strings.Fields(rule)[0], labels)
		}
	}
}

type server struct{ instances.Instance }

type answer struct {
	status int
	body   string
}

func (s *server) get(t *testing.T, path string) answer {
	return send(t, assert.Value(http.NewRequest("GET", s.URL()+path, nil)))
}

func (s *server) deposit(t *testing.T, id, cents string) answer {
	request := assert.Value(http.NewRequest("POST", s.URL()+"/wallets/ann/deposits?cents="+cents, nil))
	request.Header.Set("Idempotency-Key", id)
	return send(t, request)
}

func send(t *testing.T, request *http.Request) answer {
	response, err := http.DefaultClient.Do(request)
	assert.Must(t, err)
	defer response.Body.Close()

	return answer{response.StatusCode, string(assert.Value(io.ReadAll(response.Body)))}
}
