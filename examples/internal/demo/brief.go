package demo

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/goferry/goferry/schedule"
)

// downtime is what happened while the view was down.
type downtime struct {
	took    time.Duration
	saved   int   // The entries that got their first answer.
	behind  int   // The accounts that were pending at the end of the outage.
	listErr error // Why those could not be counted.
}

// watchOutage waits for as long as the outage is to last, and measures it.
func (r *run) watchOutage(ctx context.Context) *downtime {
	began, savedBefore := time.Now(), r.saved()
	_ = schedule.Sleep(ctx, r.options.Outage)

	var d downtime
	for _, err := range r.Disk.PendingKeys(ctx) {
		if err != nil {
			d.listErr = err
			break
		}
		d.behind++
	}

	d.took, d.saved = time.Since(began), r.saved()-savedBefore
	return &d
}

// saved returns how many entries have had an answer.
func (c *counts) saved() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.projected + c.committed
}

func (r *run) introduceBriefly(w io.Writer) {
	o := r.options
	fmt.Fprintf(w, "%d clients send entries to accounts, and every entry must reach %s.\n", o.Clients, r.broken)
	fmt.Fprintf(w, "The store is %s, with simulated delays and faults (-seed %d).\n\n", describe(o.Store), o.Seed)
}

// summarize prints the report of -brief, after a closing check that has found so many entries and no mistake.
// gain may be nil.
func (r *run) summarize(w io.Writer, entries int, gain *comparison) {
	if r.downtime != nil {
		r.downtime.print(w, r.broken)
	}

	fmt.Fprintf(w, "Check:     %d accounts hold %d entries, and every view matches its account.\n", len(r.told), entries)
	fmt.Fprintf(w, "           None was lost or applied twice, although clients sent %d again.\n", r.sentTwice)

	if gain != nil {
		gain.printBriefly(w)
	}
	if r.ReadNext != "" {
		fmt.Fprintf(w, "\n%s\n", r.ReadNext)
	}
}

func (d *downtime) print(w io.Writer, view string) {
	fmt.Fprintf(w, "Outage:    For %v, %s was down. The clients saved %d entries meanwhile.\n", d.took.Round(10*time.Millisecond), view, d.saved)

	if d.listErr != nil {
		fmt.Fprintf(w, "Recovery:  No account is behind, but those that were could not be counted: %v\n", d.listErr)
		return
	}
	fmt.Fprintf(w, "Recovery:  It came back with %d accounts behind. New entries and the sweeper caught them all up.\n", d.behind)
}

func (c *comparison) printBriefly(w io.Writer) {
	speedup := c.without.took.Seconds() / c.with.took.Seconds()
	fmt.Fprintf(w, "Batching:  On one hot account without faults, %d entries were saved %.1f times as fast.\n", c.entries, speedup)

	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer t.Flush()

	fmt.Fprintf(t, "             one at a time\t%d store calls\t%v\n", c.without.calls, c.without.took.Round(time.Millisecond))
	fmt.Fprintf(t, "             in batches\t%d store calls\t%v\n", c.with.calls, c.with.took.Round(time.Millisecond))
}
