package quota

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/throttle"
)

// On a store that refuses, a contender is a design and perhaps a remedy, as in "outbox+Retry".
var designs = map[string]func(*client, ferry.Config) process{
	"loop":   startResendingLoop,
	"fold":   startFold,
	"Rows":   startRows,
	"outbox": startOutbox,
	"Atomic": startAtomic,
}

const (
	// withRetry puts throttle.Retry around each request, and keeps the default lanes.
	withRetry = "+Retry"
	// withLimiter tunes a limiter and MaxInFlight to the quota, the latency and the number of processes.
	withLimiter = "+limiter"
)

// startRefusing starts processes on a store that refuses what exceeds its quota.
func (r round) startRefusing() (*store, []process, error) {
	design, retries := strings.CutSuffix(r.Contender, withRetry)
	design, limits := strings.CutSuffix(design, withLimiter)
	start, known := designs[design]
	if !known {
		return nil, nil, errors.New("no contender is named " + r.Contender)
	}

	model := r.Workload.Server.model()
	remote := newStore(cmp.Or(model.latency, r.Latency), r.Seed)
	remote.gate = model.gate
	remote.work = model.work

	var processes []process
	for range r.Workload.Processes {
		c := remote.connectUnlimited()
		c.rowRequests = model.rowRequests

		var config ferry.Config
		if retries {
			c.resend = resendByRetry
		}
		if limits {
			share := 0.97 * r.Quota / float64(r.Workload.Processes)
			c.limiter = rate.NewLimiter(rate.Limit(share), 1)
			config.MaxInFlight = advisedSlots(share, remote.latency+remote.work)
		}
		if model.slots > 0 {
			config.MaxInFlight = model.slots / r.Workload.Processes
		}
		processes = append(processes, start(c, config))
	}
	return remote, processes, nil
}

// startResendingLoop is the loop with rows, on a driver that resends. A call fails without its row, which nothing would repair.
func startResendingLoop(c *client, config ferry.Config) process {
	c.resend = resendUntilDeadline
	loop := plainWrite{withRows: true}.perRequest(c, config)

	submit := func(ctx context.Context, in input) (bool, error) {
		hasRow, err := loop.submit(ctx, in)
		if err == nil && !hasRow {
			return false, errors.New("the row is not written")
		}
		return hasRow, err
	}
	return process{submit, loop.close}
}

// attempt sends a request once.
type attempt = func(context.Context) (struct{}, error)

// resender makes the attempts of one request.
type resender func(context.Context, attempt) (struct{}, error)

func isThrottle(err error) bool { return errors.Is(err, errThrottled) }

func neverResend(ctx context.Context, send attempt) (struct{}, error) { return send(ctx) }

func resendByRetry(ctx context.Context, send attempt) (struct{}, error) {
	return throttle.Retry(ctx, isThrottle, send)
}

var driverBackoff = schedule.Exponential(50 * time.Millisecond).Capped(time.Second).Jittered().While(isThrottle)

func resendUntilDeadline(ctx context.Context, send attempt) (struct{}, error) {
	return schedule.Retry(ctx, driverBackoff, send)
}
