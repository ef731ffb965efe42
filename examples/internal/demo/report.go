package demo

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// table prints what the clients were told, and what it cost. Indented lines add up to the line above them.
func (r *run) table(w io.Writer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer t.Flush()

	r.printAnswers(t)
	printViewWrites(t)
	r.printSpeed(t)
}

func (c *counts) printAnswers(w io.Writer) {
	fmt.Fprintf(w, "\nEntries saved\t%d\n", c.projected+c.committed)
	fmt.Fprintf(w, "  in the view at once (status Projected)\t%d\n", c.projected)
	fmt.Fprintf(w, "  in the view later (status Committed)\t%d\n", c.committed)

	fmt.Fprintf(w, "Duplicates recognized, and not booked again\t%d\n", c.sentTwice+c.bookedUnnoticed)
	fmt.Fprintf(w, "  sent twice by a client\t%d\n", c.sentTwice)
	fmt.Fprintf(w, "  retried after a lost reply, or booked earlier\t%d\n", c.bookedUnnoticed)

	fmt.Fprintf(w, "Store errors retried for a whole batch\t%d\n", retries.Load())
	fmt.Fprintf(w, "Errors that reached a client, which sent again\t%d\n", c.retried)
}

func printViewWrites(w io.Writer) {
	accepted, throttled, unanswered, down := viewAccepted.Load(), viewThrottled.Load(), viewUnanswered.Load(), viewDown.Load()

	if up := accepted + throttled + unanswered; up > 0 { // Only some examples use CountViewWrite.
		fmt.Fprintf(w, "Rows or objects sent to the view while it was up\t%d\n", up)
		fmt.Fprintf(w, "  accepted, including repeats that changed nothing\t%d\n", accepted)
		fmt.Fprintf(w, "  rejected by its throttle\t%d\n", throttled)
		fmt.Fprintf(w, "  left without a reply\t%d\n", unanswered)
		fmt.Fprintf(w, "Rows or objects sent while it was down\t%d\n", down)
	}
	fmt.Fprintf(w, "Sweeper's attempts to catch a view up\t%d\n", visits.Load())
}

func (c *counts) printSpeed(w io.Writer) {
	mean := float64(batched.Load()) / float64(max(batches.Load(), 1))
	fmt.Fprintf(w, "Batches\t%d, of %.1f entries on average\n", batches.Load(), mean)

	tenth := (len(c.at) + 9) / 10
	fmt.Fprintf(w, "Answers per second\t%.0f at the start, %.0f at the end\n", rate(c.at[:tenth]), rate(c.at[len(c.at)-tenth:]))

	slices.Sort(c.took)
	fmt.Fprintf(w, "Time to an answer\t%v median, %v p99\n", c.percentile(50), c.percentile(99))
}

// rate returns how many answers came a second, 0 if it cannot be told.
func rate(at []time.Time) float64 {
	if len(at) == 0 || at[0].Equal(at[len(at)-1]) {
		return 0
	}
	return float64(len(at)-1) / at[len(at)-1].Sub(at[0]).Seconds()
}

func (c *counts) percentile(p int) time.Duration {
	if len(c.took) == 0 {
		return 0
	}
	return c.took[(len(c.took)-1)*p/100].Round(10 * time.Microsecond)
}
