package capacity_test

import (
	"testing"
	"time"
)

// healthyScenes have deliveries that a bound on background work could delay or repeat. The field unbounded is the time
// of the last delivery without any such bound, in virtual seconds.
var healthyScenes = []struct {
	name      string
	unbounded float64
	scene
}{
	{"poison", 8.9, scene{capacity: 1000, handler: 5 * ms, poisoned: 2000, old: 300}},
	{"poison-flaky", 11.1, scene{capacity: 1000, handler: 5 * ms, poisoned: 2000, old: 300, flaky: true}},
	{"poison-late", 11.2, scene{capacity: 1000, handler: 5 * ms, poisoned: 2000, remote: true, rate: 5, seconds: 10}},
	{"hanging", 19.5, scene{capacity: 1000, handler: 5 * ms, hanging: 700, rate: 100, seconds: 20}},
	{"hanging-many", 20.6, scene{capacity: 1000, handler: 5 * ms, hanging: 1200, rate: 50, seconds: 20}},
	{"hanging-busy", 15.7, scene{capacity: 1000, handler: 5 * ms, hangEvery: 20, burst: 6000, callers: 250}},
	{"hanging-tenth", 46.7, scene{capacity: 1000, handler: 5 * ms, hangEvery: 10, rate: 200, seconds: 45}},
	{"slow-default", 15.5, scene{capacity: 1000, handler: 200 * ms, burst: 5000, callers: 250}},
	{"route-import", 16.5, scene{via: route, capacity: 1000, burst: 4000, callers: 250}},
	{"slow", 22, scene{processes: 3, concurrency: 1024, latency: 20 * ms, handler: 10 * time.Second, rate: 250, seconds: 12}},
	{"slow-far", 22.4, scene{processes: 3, concurrency: 1024, latency: 200 * ms, handler: 10 * time.Second, rate: 250, seconds: 12}},
	{"slow-far-64", 14.9, scene{processes: 3, latency: 300 * ms, handler: 10 * time.Second, burst: 6000, callers: 750}},
	{"slow-full", 37.2, scene{processes: 3, concurrency: 1024, capacity: 1000, handler: 10 * time.Second, rate: 100, seconds: 25}},
	{"far", 14.2, scene{latency: 200 * ms, handler: 200 * ms, burst: 4000, callers: 250, rate: 50, seconds: 10}},
	{"far-quick", 11.7, scene{latency: 200 * ms, handler: 20 * ms, concurrency: 8, burst: 4000, callers: 250, rate: 50, seconds: 10}},
	{"far-import", 25, scene{latency: 200 * ms, handler: 200 * ms, burst: 8000, callers: 2000}},
	{"far-old", 9.3, scene{latency: 200 * ms, handler: 5 * ms, concurrency: 512, old: 4000, rate: 20, seconds: 8}},
	{"turns-200", 14.2, scene{latency: 200 * ms, wasFast: true, handler: 200 * ms, burst: 4000, callers: 250, rate: 50, seconds: 10}},
	{"turns-400", 28.2, scene{latency: 400 * ms, wasFast: true, handler: 400 * ms, burst: 4000, callers: 250, rate: 50, seconds: 10}},
	{"ramps-300", 22.4, scene{latency: 300 * ms, wasFast: true, ramps: true, handler: 250 * ms, rate: 380, seconds: 15}},
	{"ramps-600", 30.8, scene{latency: 600 * ms, wasFast: true, ramps: true, handler: 500 * ms, rate: 190, seconds: 20}},
	{"jitter", 14.7, scene{latency: 200 * ms, jitters: true, handler: 200 * ms, burst: 4000, callers: 250, rate: 50, seconds: 10}},
	{"import", 13.3, scene{capacity: 1000, handler: 5 * ms, burst: 6000, callers: 250}},
	{"import-2000", 24.8, scene{capacity: 1000, handler: 200 * ms, burst: 8000, callers: 2000}},
	{"import-3", 17, scene{processes: 3, capacity: 1000, handler: 5 * ms, burst: 6000, callers: 750}},
	{"backfill", 18.8, scene{processes: 3, capacity: 1000, handler: 5 * ms, old: 3000, rate: 200, seconds: 10}},
	{"worker", 60, scene{handler: 400 * ms, old: 1000, remote: true, rate: 150, seconds: 40}},
	{"timers", 0.7, scene{via: timer, latency: 20 * ms, old: 1000}},
	{"timers-many", 75, scene{via: timer, latency: 20 * ms, concurrency: 4, old: 2500}},

	// In these, commands are late although the store has capacity.
	{"locked-key", 15, scene{latency: 200 * ms, handler: 5 * ms, concurrency: 512, old: 8000, rate: 50, seconds: 8, lockedEvery: 2}},
	{"slow-awaited", 15, scene{latency: 200 * ms, handler: 5 * ms, concurrency: 512, old: 8000, rate: 50, seconds: 8, awaited: 2 * time.Second}},
	{"all-slow", 44, scene{latency: 1200 * ms, handler: 200 * ms, rate: 80, seconds: 40}},
	{"all-slow-3", 34, scene{processes: 3, latency: 1200 * ms, handler: 200 * ms, rate: 150, seconds: 30}},
	{"all-slow-old", 31.5, scene{latency: 1200 * ms, handler: 200 * ms, old: 1000, rate: 10, seconds: 30, quick: true}},
	{"turns-slow", 34, scene{latency: 1200 * ms, wasFast: true, handler: 200 * ms, rate: 80, seconds: 30}},
	{"turns-slow-route", 34.4, scene{via: route, latency: 1200 * ms, wasFast: true, rate: 60, seconds: 30, processes: 2}},
	{"turns-slow-handler", 28.1, scene{latency: 1200 * ms, wasFast: true, handler: 5 * time.Second, concurrency: 512, rate: 100, seconds: 20, processes: 2}},
	{"turns-slow-busy", 38.9, scene{latency: 1200 * ms, wasFast: true, handler: 900 * ms, rate: 80, seconds: 30}},
}

func TestHealthyDeliveriesKeepTheirPace(t *testing.T) {
	for _, c := range healthyScenes {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()

			res := c.play(t)
			if res.failed+res.undelivered+res.repeated > 0 {
				t.Error("want every command to succeed, and to be delivered once")
			}

			// The extra second is for the jitter of the listings.
			if limit := 1.1*c.unbounded + 1; res.lastDelivery.Seconds() > limit {
				t.Errorf("the last delivery came after %v, want at most %.1f s", res.lastDelivery, limit)
			}
		})
	}
}

// Law BacklogsAreNoSlower.
func TestABacklogAddsNoHandlers(t *testing.T) {
	sc := scene{latency: 200 * ms, handler: 20 * ms, concurrency: 8, burst: 4000, callers: 2000}
	if res := sc.play(t); res.handlers > sc.concurrency {
		t.Errorf("got %d handlers at once, want %d", res.handlers, sc.concurrency)
	}
}

func TestASlowStoreAddsNoWrite(t *testing.T) {
	res := scene{latency: 1500 * ms, handler: 5 * ms, rate: 20, seconds: 5, quick: true}.play(t)
	if res.writes != 2*res.sent {
		t.Errorf("got %d writes for %d commands, want two for each", res.writes, res.sent)
	}
}

// The commands wait for their lanes, so the deliveries may be later. But their heartbeats must still come in time.
func TestAnImportRepeatsNoSlowDelivery(t *testing.T) {
	sc := scene{processes: 2, latency: 200 * ms, handler: 10 * time.Second, burst: 8000, callers: 4000}
	if res := sc.play(t); res.failed+res.undelivered+res.repeated > 0 {
		t.Error("want every command to succeed, and to be delivered once")
	}
}
