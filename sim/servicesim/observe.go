package servicesim

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/sim/internal/picture"
)

var opNames = map[faults.Op]string{faults.Read: "read", faults.List: "listing", faults.Commit: "commit", faults.Clear: "checkpoint"}

// observe is called before each call of p reaches the store, and when a late write lands.
func (r *run) observe(p *process, e faults.Event) {
	if e.Landed {
		r.note(p.name, picture.Late, "lands late", "%s %v", opNames[e.Op], e.Key)
		return
	}
	if e.Fault != nil {
		r.count(faultsRow, e.Fault.Error())
	}
	if e.Fault != nil && e.Op != faults.List {
		r.note(p.name, picture.Trouble, e.Fault.Error(), "%s %v", opNames[e.Op], e.Key)
	}
	if errors.Is(e.Fault, faults.ErrLate) { // Plan.LateBy counts calls, whose order a replay does not repeat.
		time.AfterFunc(p.lateBy, func() {
			if !p.killed.Load() {
				p.faults.Land()
			}
		})
	}
	if r.spins(e) {
		r.fail(livelock, "%s kept calling the store, last for a %s of %v", p.name, opNames[e.Op], e.Key)
		time.Sleep(time.Second) // Virtual time stands still during a loop, so no timeout would end it.
	}
}

// A history is a livelock beyond maxCalls of one operation on one key in a minute, or beyond maxEntries.
var maxCalls, maxEntries = 10_000, int64(200_000)

type callsOf struct {
	faults.Event
	minute int64
}

// spins counts a call, and reports whether the history is a livelock.
func (r *run) spins(e faults.Event) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := callsOf{faults.Event{Op: e.Op, Key: e.Key}, time.Now().Unix() / 60}
	if r.calls[c]++; r.spun == 0 && (r.calls[c] > maxCalls || r.commits.Load() > maxEntries) {
		r.spun = min(len(r.history), 500)
	}
	return r.spun > 0
}

// tally counts what histories have reached, by row and column. A row is a service or one of these.
type tally map[[2]string]int

const faultsRow, methodsRow = "(faults)", "(methods)"

func (r *run) count(row, column string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reached[[2]string{row, column}]++
}

func (t tally) addEntry(service string, r record) {
	for column, applies := range map[string]bool{
		"accepted": r.Entry.Command.Data != "" && r.Entry.Rejection == "", "rejected": r.Entry.Rejection != "",
		"messages": r.Entry.From != "" && !strings.HasPrefix(r.ID, envelope.TimerPrefix), "deletions": envelope.IsTombstone(r.ID),
		"timers": strings.HasPrefix(r.ID, envelope.TimerPrefix) && !strings.HasSuffix(r.ID, envelope.ReplySuffix),
	} {
		if applies {
			t[[2]string{service, column}]++
		}
	}
}

// text has a line for each service, and one for the faults.
func (t tally) text(services [][]Service) (text string) {
	line := func(row string, columns ...string) {
		for i, column := range columns {
			columns[i] = fmt.Sprint(column, " ", t[[2]string{row, column}])
		}
		text += fmt.Sprintf("\n%s: %s", row, strings.Join(columns, ", "))
	}
	for _, builds := range services {
		line(builds[0].name(), "accepted", "rejected", "errors of decide", "messages", "timers", "trims", "deletions", "removals")
	}
	line(faultsRow, faults.ErrThrottled.Error(), faults.ErrLost.Error(), faults.ErrLate.Error(), faults.ErrCrashed.Error(), "hangs", "restarts", "pauses", "slow clocks", "outages", "deployments", "rollbacks")
	return text
}
