package capacity_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/schedule"
)

type (
	definition = goferry.Definition[int, int, int]
	service    = goferry.Service[int, int, int]
)

// A healthy command is a small positive number, which a message, a route or a timer forwards with a minus sign.
// These are the other commands.
const (
	poison = 1<<30 + iota
	hang
	unmeasured
)

// carrier is the kind of view that delivers the commands.
type carrier int

const (
	subscription carrier = iota
	message
	route
	timer
)

type fault int

const (
	none fault = iota
	receiverFails
	subscriberHangs
	subscriberSlows // to 2 s for a call
	storePauses
	storeSlows // to 1.5 s for a call
)

var errUnavailable = errors.New("unavailable")

func (r *run) withoutViews(name string) definition {
	decide := func(_, command int) ([]int, error) {
		if command < 0 {
			if err := r.attempt(-command); err != nil {
				return nil, err
			}
			r.delivered(-command)
		}
		return []int{command}, nil
	}

	d := goferry.Define(name, decide, func(count, _ int) int { return count + 1 })
	d.Logger = slog.New(slog.DiscardHandler)
	return d
}

// source returns the service that gets the commands and delivers them.
func (r *run) source() definition {
	d := r.withoutViews("source")
	d.Instrument = func(p goferry.Pipeline) (func() error, error) {
		for _, sweeper := range p.Sweepers {
			sweeper.Concurrency = cmp.Or(r.concurrency, sweeper.Concurrency)
		}
		return nil, nil
	}

	switch r.via {
	case subscription:
		d.Views = append(d.Views, goferry.Subscription("mail", r.handle))
	case message:
		d.Messages = forward
	case route, timer:
		d.Views = append(d.Views, goferry.Route("forward", "destination", r.rule))
	}

	return withAwaitedView(d, r.awaited)
}

// withAwaitedView adds a view that takes the given time, unless that is zero.
func withAwaitedView(d definition, takes time.Duration) definition {
	if takes > 0 {
		d.Views = append(d.Views, goferry.AwaitedView("index", func(ctx context.Context, _ []goferry.Entry[int]) error {
			return schedule.Sleep(ctx, takes)
		}))
	}
	return d
}

func forward(key string, n int) []goferry.Message[int, int] {
	if n < 0 {
		return nil
	}
	return []goferry.Message[int, int]{{To: "to " + key, Command: -n}}
}

func (r *run) rule(e goferry.Entry[int]) []goferry.Send[int, int] {
	send := goferry.Send[int, int]{To: e.Key, Command: -e.Events[0]}
	if r.via == timer {
		send.At = e.Time.Add(time.Duration(e.Events[0]) * time.Minute)
	}
	return []goferry.Send[int, int]{send}
}

// handle is the subscriber.
func (r *run) handle(ctx context.Context, e goferry.Entry[int]) error {
	n := e.Events[0]
	switch n {
	case unmeasured:
		return nil
	case hang:
		<-ctx.Done()
		return ctx.Err()
	}
	if err := r.attempt(n); err != nil {
		time.Sleep(r.handler)
		return err
	}

	takes := r.beginCall(n)
	defer r.locked(func() { r.running-- })

	if err := schedule.Sleep(ctx, untilTick(takes)); err != nil {
		return err
	}
	r.delivered(n)
	return nil
}

// attempt returns an error if the receiver of the command n fails this time.
func (r *run) attempt(n int) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	isFirst := !r.tried[n]
	r.tried[n] = true

	isDown := r.fault == receiverFails && time.Since(r.began) < r.lasts
	if n == poison || r.broken || isDown || (r.flaky && isFirst) {
		return errUnavailable
	}
	return nil
}

// beginCall counts a call of the subscriber, and returns how long it takes.
func (r *run) beginCall(n int) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.running++
	r.result.handlers = max(r.result.handlers, r.running)
	if r.handled[n] {
		r.result.repeated++
	}
	r.handled[n] = true

	faultLeft := time.Until(r.began.Add(r.lasts))
	switch {
	case faultLeft > 0 && r.fault == subscriberHangs:
		return faultLeft
	case faultLeft > 0 && r.fault == subscriberSlows:
		return 2 * time.Second
	}
	return r.handler
}

func (r *run) delivered(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.pending[n] && !r.began.IsZero() {
		r.result.lastDelivery = time.Since(r.began)
	}
	delete(r.pending, n)
}
