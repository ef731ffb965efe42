package servicetest

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	worker "github.com/goferry/goferry/internal/service/retention"
)

var (
	//go:embed testdata/9764680b/facts.txt
	facts9764680b string
	//go:embed testdata/9764680b/stored.txt
	stored9764680b string
	//go:embed testdata/9764680b/finished.txt
	finished9764680b string
)

// Resume9764680b checks what release 0.8 left in db, and finishes its work. Each step runs before any build that
// would store the same fact again, so only the stored facts and the stored field "unused" lead from
// testdata/9764680b/stored.txt to finished.txt.
func Resume9764680b(t *testing.T, db goferry.DB) {
	s := scene{T: t, db: db}

	// These builds have neither routes nor Finished, so they store no facts.
	plain := map[string]*goferry.Service[int, int, int]{}
	for _, name := range []string{"desk", "orders", "stock", "tickets", "visits"} {
		plain[name] = open(s, sums(name))
	}

	assert.DeepEqual(s, s.storedFacts(slices.Sorted(maps.Keys(plain))), facts9764680b)
	assert.DeepEqual(s, s.storedUnused("tickets", "unused"), []bool{false, true})
	assert.DeepEqual(s, s.storedUnused("tickets", "used"), []bool{false, false})
	s.wantFinished(stored9764680b, plain)

	s.removeTickets()
	s.settle(open(s, forwarding("desk", "tickets")))
	s.settle(open(s, forwarding("visits", "stock")))

	// The service has entries, so its route may omit Since only because it was dropped.
	returned := open(s, orders())
	_, err := returned.Submit(s.Context(), "new", "order", 1)
	assert.Must(s, err)
	s.settle(returned)

	// A repeated command would have started the key again, and its tombstone would not be the first entry.
	assert.Must(s, plain["stock"].Delete(s.Context(), "removed"))

	s.wantFinished(finished9764680b, plain)
}

// forwarding defines a service that sends each command to the same key of destination.
func forwarding(name, destination string) goferry.Definition[int, int, int] {
	d := sums(name)
	d.Views = append(d.Views, goferry.Route("forward", destination, func(e goferry.Entry[int]) []goferry.Send[int, int] {
		return []goferry.Send[int, int]{{To: e.Key, Command: e.Command.(int)}}
	}))
	return d
}

// removeTickets runs retention until it has removed the keys that expired before the pending command was sent.
func (s scene) removeTickets() {
	d := sums("tickets")
	d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Second}
	d.Finished = func(sum int) bool { return sum > 0 }

	// Measuring the horizon of the sender would otherwise take twenty minutes.
	hurried := context.WithValue(s.Context(), worker.HurryKey{}, 3600)
	tickets := openIn(hurried, s, d)

	for _, key := range []string{"finished", "unused"} {
		s.await("the removal of the key "+key, func() bool {
			log, err := s.db.Kind("tickets").ReadLog(s.Context(), key, nil)
			assert.Must(s, err)
			return log.Len == 0
		})
	}
	assert.Must(s, tickets.Close(s.Context()))
}

// microseconds matches a stored time.
var microseconds = regexp.MustCompile(`\d{16}`)

// storedFacts returns a line for each fact of services, with * in place of its times.
func (s scene) storedFacts(services []string) string {
	var lines strings.Builder
	for _, service := range services {
		engine := s.db.Kind(erase.StartsOf(service))
		keys, _, err := engine.ListLogs(s.Context(), "")
		assert.Must(s, err)
		slices.Sort(keys)

		for _, key := range keys {
			log, err := engine.ReadLog(s.Context(), key, nil)
			assert.Must(s, err)

			var head envelope.Head
			assert.Must(s, json.Unmarshal(log.State, &head))
			fmt.Fprintln(&lines, service, key, microseconds.ReplaceAllString(string(head.State), "*"))
		}
	}
	return lines.String()
}

// storedUnused reports for each entry of key whether its stored bytes have the field "unused".
func (s scene) storedUnused(service, key string) (unused []bool) {
	entries, err := s.db.Kind(service).Entries(s.Context(), key, 0, 10)
	assert.Must(s, err)

	for _, entry := range entries {
		unused = append(unused, bytes.Contains(entry.Body, []byte(`"unused":true`)))
	}
	return unused
}
