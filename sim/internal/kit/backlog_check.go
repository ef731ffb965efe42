package kit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
)

// Gap is something that the test could not try, with the reason.
type Gap struct{ What, Why string }

const (
	// attemptTimeout ends a put that retries for ever what its store will never take.
	attemptTimeout = 20 * time.Second
	// strictTimeout is long enough for a slow store to write a long backlog in one attempt.
	strictTimeout = 10 * time.Minute
	// maxStall is how long a backlog may wait between attempts that add no row. Quotas often last a minute.
	maxStall = 65 * time.Second
	// maxChecks ends the context of a put that retries without a pause, and so keeps virtual time from passing.
	maxChecks = 100_000
)

// Backlog checks that no row is lost when many wait, when a large put fails halfway, or when the store refuses some.
// It does nothing if the test has failed already.
//
// Without RefuseRow, only a false answer fails the test, and an error is a gap. The test cannot see whether the user's
// pipeline has RowsChunked, which never gives put so many rows.
func Backlog(t T, has Has) (gaps []Gap) {
	t.Helper()
	if t.Failed() || !has.View || !has.Rows && !has.RefuseRow {
		return nil
	}
	if !has.RefuseRow {
		gaps = append(gaps, Gap{"rows that the store refuses", "needs RefuseRow"})
	}

	t.Run("a backlog of rows", func(t T, store *Store) {
		c := &backlogCheck{ctx: t.Context(), store: store, impatient: t.Impatient}
		v := contained(c.run)
		if v == nil {
			v = contained(c.checkGoesOn)
		}
		if v != nil {
			t.Broken(v)
		}
		gaps = append(gaps, c.gaps...)
	})
	return gaps
}

// backlogCheck runs the parts of [Backlog], each on a key of its own.
type backlogCheck struct {
	ctx       context.Context
	store     *Store
	impatient func() <-chan struct{}
	gaps      []Gap
}

func (c *backlogCheck) run() *Violation {
	size := shortBacklog
	if c.store.RefuseRow != nil {
		size = longBacklog
	}

	b := newBacklog(c.ctx, c.store, size)
	if len(b.rows) == 0 {
		c.gaps = append(c.gaps, Gap{"a backlog of rows", "no input with a row was committed"})
		return nil
	}
	if v := c.undisturbed(b); v != nil {
		return v
	}

	size = min(b.inputs, shortBacklog)
	if c.store.Rows != nil && len(c.gaps) == 0 {
		if v := c.cancelled(newBacklog(c.ctx, c.store, size)); v != nil {
			return v
		}
	}
	if c.store.RefuseRow != nil {
		return c.refused(newBacklog(c.ctx, c.store, size))
	}
	return nil
}

// checkGoesOn follows run, which allows a store to refuse a long record or many rows.
func (c *backlogCheck) checkGoesOn() *Violation {
	if err := c.store.awaitCalls(c.ctx); err != nil {
		return broke(GoesOn, "the store has failed for other keys ever since a backlog of rows: %v.\nLikely cause: %s", err, CauseFatalRequest)
	}
	return nil
}

// undisturbed projects a backlog without a fault.
func (c *backlogCheck) undisturbed(b *backlog) *Violation {
	if v := b.checkKept(c.ctx); v != nil {
		return v
	}

	_, rowless := b.spareRows(c.ctx)
	err := c.drain(b)
	if v := violationIn(err); v != nil {
		return v
	}
	if err != nil {
		why := firstLine(err)
		if !isViewError(err) {
			why += "; if the store limits a request, split the rows or use projected.RowsChunked"
		}
		c.gaps = append(c.gaps, Gap{"many rows at once", why})
	}
	return b.checkOmitted(c.ctx, rowless)
}

// drain projects a backlog. It returns a *Violation, or the error of a store that is not held to the strict rule.
func (c *backlogCheck) drain(b *backlog) error {
	if b.strict() {
		return c.drainStrictly(b)
	}

	err := c.attempt(b, attemptTimeout)
	if err != nil && violationIn(err) == nil {
		c.store.Resume(Direct, never, c.ctx, b.key) // Row by row. It only leaves the store without a backlog.
	}
	return err
}

// drainStrictly repeats the projection for as long as the view grows, because a store may throttle.
func (c *backlogCheck) drainStrictly(b *backlog) error {
	var stalled time.Duration
	shown := 0
	for {
		err := c.attempt(b, strictTimeout)
		if err == nil || violationIn(err) != nil {
			return err
		}

		view, _ := b.view(c.ctx)
		givesUp := stalled >= maxStall || failure.IsPermanent(err)
		switch {
		case len(view) > shown:
			shown, stalled = len(view), 0
		case givesUp && isViewError(err):
			return unreadable(fmt.Sprintf("for a key with %d rows", len(b.rows)), err)
		case givesUp:
			return broke(Drains, "a record with %d rows stays pending, with %d rows in the view: %s", len(b.rows), shown, firstLine(err))
		}

		delay := min(stalled+100*time.Millisecond, maxStall-stalled)
		sleep(c.ctx, delay)
		stalled += delay
	}
}

// attempt projects a backlog once, and ends a projection that does not return.
func (c *backlogCheck) attempt(b *backlog, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	limited := expireAfter(ctx, maxChecks)
	defer limited.cancel()

	return b.project(limited, ManyRows)
}

// cancelled lets the context of a large put expire at ever later requests, so that it fails in a chunk that is not
// its first.
func (c *backlogCheck) cancelled(b *backlog) *Violation {
	record, err := c.store.ReadFor(c.ctx, b.key, nil)
	if err != nil {
		return nil // Other parts of the test check that reads succeed.
	}

	ctx, cancel := context.WithTimeout(c.ctx, attemptTimeout)
	defer cancel()
	for calls := 1; calls <= 4*shortBacklog; calls *= 2 {
		view, _ := b.view(ctx)
		faulty := expireAfter(ctx, calls)
		err := b.put(faulty, ManyRows, record, without(c.store.Want(record), view))
		faulty.cancel()

		if v := violationIn(err); v != nil {
			v.Text = "when its context was cancelled, " + v.Text
			return v
		}
		if err == nil {
			break
		}
	}
	return violationIn(c.drain(b))
}

// refused lets the store refuse rows near the start, in the middle and at the end of a backlog, and allows them one
// by one. So a put meets a refusal in several of its chunks, and next to rows that are present.
func (c *backlogCheck) refused(b *backlog) *Violation {
	if len(b.rows) == 0 {
		return nil
	}

	last := len(b.rows) - 1
	var refusals []refusal
	for _, at := range slices.Compact([]int{min(1, last/2), last / 2, last}) {
		refusals = append(refusals, refusal{b.rows[at], sync.OnceFunc(c.store.RefuseRow(b.key, b.rows[at]))})
	}
	allowAll := func() {
		for _, r := range refusals {
			r.allow()
		}
	}
	defer allowAll()

	for _, r := range refusals {
		v, outlasted := c.meetRefusal(b, r.id, allowAll)
		if v != nil {
			v.Text = fmt.Sprintf("while the store refused the row %q, %s", r.id, v.Text)
			return v
		}
		if outlasted {
			break
		}

		if view, _ := b.view(c.ctx); slices.Contains(view, r.id) {
			c.gaps = append(c.gaps, Gap{"rows that the store refuses", "a row was written although RefuseRow had been called for it"})
			break
		}
		r.allow()
	}

	allowAll()
	return violationIn(c.drain(b))
}

// refusal is a row that the store refuses until allow is called. allow may be called again, and concurrently.
type refusal struct {
	id    any
	allow func()
}

// meetRefusal writes the rows of a backlog while the store refuses that of id. A correct put may retry until it
// succeeds, so allowAll is called if that takes long. outlasted reports this.
func (c *backlogCheck) meetRefusal(b *backlog, id any, allowAll func()) (v *Violation, outlasted bool) {
	returned := make(chan struct{})
	stuck := c.impatient()

	together(2, func(i int) {
		if i == 0 {
			defer close(returned)
			v = c.writeRefused(b, id)
			return
		}

		select {
		case <-returned:
		case <-stuck:
			outlasted = true
			allowAll()
		}
	})
	return v, outlasted
}

// writeRefused puts all rows and then that of id alone, for which a put may use another kind of request.
func (c *backlogCheck) writeRefused(b *backlog, id any) *Violation {
	ctx := expireAfter(c.ctx, maxChecks)
	defer ctx.cancel()
	if c.store.Rows == nil {
		return violationIn(b.project(ctx, Refusals))
	}

	record, err := c.store.ReadFor(ctx, b.key, nil)
	if err != nil {
		return nil // Other parts of the test check that reads succeed.
	}
	want := c.store.Want(record)
	return cmp.Or(
		violationIn(b.put(ctx, Refusals, record, want)),
		violationIn(b.put(ctx, Refusals, record, among([]any{id}, want))),
	)
}
