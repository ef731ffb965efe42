package quota

import (
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Limits compares throttle.Retry with a tuned limiter for each way to enforce a quota. Its program must call [ServeIfChild] first.
var Limits = suite.Section{
	Name:    "quota-limits",
	Suites:  virtualSuites("Kinds of limits", limitWorkloads(), []string{"outbox" + withLimiter, "outbox" + withRetry}, limitRound),
	Rounds:  5,
	Summary: summarizeLimits,
	Page:    report.Readme,
	Virtual: true,
}

// loadSeparator is between the server and the load in the name of a workload.
const loadSeparator = " / "

func limitWorkloads() []workload {
	servers := []server{
		bucketServer, fixedWindowServer, slidingWindowServer, distantServer,
		retryAfterServer, windowAfterServer, tenSecondServer, minuteServer,
		countingServer, banningServer,
		noBurstServer, connectionsServer, threeSlotsServer,
	}
	loads := []workload{
		{Name: "20 keys", Processes: 1, Keys: 20},
		{Name: "1000 keys", Processes: 1, Keys: 1000},
		{Name: "3 processes", Processes: 3, Keys: 20},
		{Name: "after a spike", Processes: 3, Keys: 10_000, Arrivals: withSpike},
	}

	var all []workload
	for _, s := range servers {
		for _, load := range loads {
			all = append(all, load.on(s))
		}
	}
	return all
}

// on returns the same load on another server.
func (w workload) on(s server) workload {
	w.Name = string(s) + loadSeparator + w.Name
	w.Server = s
	return w
}

func limitRound(w workload, contender string, seed uint64) round {
	r := refusingRound(w, contender, seed)
	if w.Server == minuteServer {
		r.Lasts = 5 * time.Minute // The calls that end a round use one more window, which must not matter much.
	}
	return r
}

func summarizeLimits(t *report.Tables, r suite.Result) {
	serverName, load, _ := strings.Cut(r.Workload, loadSeparator)
	for _, c := range r.Contenders {
		_, remedy, _ := strings.Cut(c, "+")
		t.Row("inputs/s with "+remedy, serverName).Set(load, rateCell(r, c))
	}
}
