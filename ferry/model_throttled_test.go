package ferry_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/base/callctx"
)

// The window changes when calls start, and nothing else.
func TestThrottlingOnlyDelays_Model(t *testing.T) { checkModel(t, form{throttled: true}) }
func TestThrottlingOnlyDelays_KeylessModel(t *testing.T) {
	checkModel(t, form{throttled: true, keyless: true})
}

// modelWindow limits the calls while the store throttles.
type modelWindow struct {
	batches      float64
	lastThrottle time.Time
	nextReview   time.Time
	served       bool

	lastServed, heldUntil, sharedUntil time.Time
	startRefused                       bool
}

// modelRequests is what a call has reported through package throttle.
type modelRequests struct {
	reported, refused, projecting bool
	refusedAt, viewUntil          time.Time
	refusedSince                  time.Time
	widenings                     float64
}

// running returns the number of calls that count towards the window.
func (m *model) running() float64 { return float64(m.slots("held") + m.slots("throttled")) }

// mayDispatch reports whether a call may start or resume.
func (m *model) mayDispatch() bool {
	return m.slots("held") < m.cfg.MaxInFlight && (m.window == nil || m.running()+1 <= m.window.batches)
}

func (m *model) widen(batches float64) {
	if m.window != nil {
		m.window.batches = max(1, min(m.window.batches, m.running()+32)+batches)
	}
}

func (m *model) reviewWindow() {
	w := m.window
	switch {
	case len(m.lanes) == 0 || m.now.Sub(w.lastThrottle) >= 30*time.Second:
		m.window = nil
	case !w.served:
		w.batches = max(w.batches, m.running()+1)
	}
	w.served = false
	w.nextReview = m.now.Add(time.Second)
}

func (m *model) served(c *modelCall, first bool) {
	if w := m.window; w != nil {
		if first && !c.requests.refused && !m.now.Before(w.heldUntil) {
			m.widen(0.5)
			c.requests.widenings++
		}

		until := m.now.Add(min(c.requests.refusedAt.Sub(w.lastServed), time.Second))
		concernsCommits := !w.lastThrottle.Before(w.lastServed) || m.now.Before(w.sharedUntil)
		if c.requests.refused && w.startRefused && concernsCommits && until.After(w.heldUntil) {
			w.heldUntil = until
		}

		w.served = true
		w.lastServed = m.now
	}
	c.requests.reported = true
	c.requests.refused = false
}

func (m *model) throttled(c *modelCall, throttle callctx.Throttle) (resend bool) {
	atStart := !c.requests.reported
	c.requests.reported = true
	commitsAreThrottled := m.window != nil && m.now.Sub(m.window.lastThrottle) < 3*time.Second
	if m.aborted || c.requests.projecting && !commitsAreThrottled {
		return false
	}

	if c.requests.projecting {
		if c.requests.viewUntil.IsZero() {
			c.requests.viewUntil = m.now.Add(1500 * ms)
		}
		resend = m.now.Add(throttle.Pause).Before(c.requests.viewUntil)
	} else {
		if m.window == nil {
			m.window = &modelWindow{batches: m.running() + 32, nextReview: m.now.Add(time.Second), lastServed: m.now}
		}
		m.window.lastThrottle = m.now
		m.window.startRefused = m.window.startRefused || atStart
		if c.requests.refused {
			m.window.sharedUntil = m.now.Add(3 * time.Second)
		}
		resend = slices.ContainsFunc(c.parcels, func(p *parcel) bool { return p.want == "" })
	}

	if c.slot == "held" && m.defaultSlots && !throttle.Holding && m.slots("throttled") < m.cfg.MaxPausing {
		c.slot = "throttled"
	}
	if throttle.First && !c.requests.refused {
		m.widen(-1)
	}
	if !c.requests.refused {
		c.requests.refusedSince = m.now
	}
	if c.requests.widenings > 0 && m.now.Sub(c.requests.refusedSince) > time.Second && !c.requests.projecting {
		m.widen(-c.requests.widenings)
		c.requests.widenings = 0
	}
	c.requests.refused = true
	c.requests.refusedAt = m.now
	return resend && !throttle.Last
}

func listenerOf(c *modelCall) callctx.ThrottleListener {
	return c.trip.ctx.Value(callctx.ThrottleListenerKey{}).(callctx.ThrottleListener)
}

func (m *machine) reportServed(t *rapid.T, c *modelCall, first bool) {
	listenerOf(c).Served(first)
	synctest.Wait()
	m.served(c, first)
	m.check(t)
}

func (m *machine) reportThrottle(t *rapid.T, c *modelCall, throttle callctx.Throttle) {
	got := listenerOf(c).Throttled(throttle)
	synctest.Wait()
	if want := m.throttled(c, throttle); got != want {
		t.Fatalf("a throttle of key %s: got resend %v, want %v", c.trip.key, got, want)
	}
	m.check(t)
}

// throttleActions returns what calls on a store with a quota do besides the other actions.
func (m *machine) throttleActions() map[string]func(*rapid.T) {
	began := m.now
	return map[string]func(*rapid.T){
		"serve": func(t *rapid.T) { m.reportServed(t, m.draw(t), rapid.Bool().Draw(t, "first")) },

		"throttle": func(t *rapid.T) {
			m.reportThrottle(t, m.draw(t), callctx.Throttle{
				First:   rapid.Bool().Draw(t, "first"),
				Last:    rapid.Bool().Draw(t, "last"),
				Holding: rapid.Bool().Draw(t, "holding"),
				Pause:   rapid.SampledFrom([]time.Duration{50 * ms, time.Second, 1500 * ms}).Draw(t, "pause"),
			})
		},

		// Single throttles would hardly ever use up the window's headroom.
		"flood": func(t *rapid.T) {
			c := m.draw(t)
			for range rapid.IntRange(31, 33).Draw(t, "requests") {
				m.reportThrottle(t, c, callctx.Throttle{First: true})
				m.reportServed(t, c, false)
			}
		},

		"project": func(t *rapid.T) {
			c := m.draw(t)
			progress, _ := callctx.CallProgressOf(c.trip.ctx)
			if c.requests.projecting {
				progress.EndProjection()
			} else {
				progress.BeginProjection()
			}
			c.requests.projecting = !c.requests.projecting
		},

		"wait": func(t *rapid.T) {
			if m.window == nil || m.now.Sub(began) > 4*time.Minute {
				t.Skip("nothing to wait for, or the ferry would forget its keys' batch limits")
			}
			m.pass(t, rapid.SampledFrom([]time.Duration{1, 2, 3, 31}).Draw(t, "seconds")*time.Second)
		},
	}
}
