package sheets

import (
	"cmp"
	"fmt"
	"time"
)

// head reports the first open transaction if it is overdue, because all later ones wait for it.
func (e *examination) head(rows []queueRow) {
	groups, _ := groupRows(rows)
	var open []*group
	for _, g := range groups {
		if g.open() && g.rows[0].problem == "" { // A malformed row has its own finding.
			open = append(open, g)
		}
	}
	if len(open) == 0 {
		return
	}

	g := open[0]
	since := g.rows[0].created
	if g.all(StatusPending) && g.attempts() == 0 {
		since = g.touched() // It may have been reset.
	}
	if time.Since(since).Abs() < e.queue.config.Lease {
		return
	}

	why := "no process has finished it: none runs the queue, requests keep failing, or a transaction of its batch stops each process"
	switch {
	case !g.complete():
		why = "it is " + g.haveWant()
	case !g.all(StatusPending) && !g.stamped():
		why = "other software has marked it as processing"
	case g.attempts() > 0:
		why = fmt.Sprintf("attempt %d failed: %s", g.attempts(), g.rows[0].message)
	}
	e.find(queueTitle, g.firstRow(),
		fmt.Sprintf("transaction %q has been open since %s, with %d behind it; %s", g.id, cmp.Or(isoTime(since), "an unknown time"), len(open)-1, why),
		"run the queue one transaction at a time (ProcessTaskQueue, or repeat sheetsq process -max 1), and remove one that stays first with Discard (sheetsq discard)")
}
