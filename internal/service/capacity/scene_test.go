package capacity_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry"
)

var all = flag.Bool("all", false, "also play the scenes that take seconds")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ms = time.Millisecond

// scene describes a program, its store and its load. Each command has its own key, and causes one delivery.
type scene struct {
	quick bool // It plays without the flag -all.

	// The program.
	via         carrier
	processes   int           // default 1
	concurrency int           // of each sweeper; zero keeps the default
	handler     time.Duration // how long the subscriber takes
	awaited     time.Duration // how long an additional AwaitedView takes, if there is one
	destination time.Duration // the same for the destination of a route
	deadline    time.Duration // of a command; default 10 s
	remote      bool          // The commands go to a process without the view.
	bulk        bool          // The commands use SubmitAll.

	// The store.
	capacity int // writes per second; zero is unlimited
	latency  time.Duration
	wasFast  bool // It gets its latency only after a first delivery.
	ramps    bool // The latency builds up over four seconds.
	jitters  bool // The latency is exponentially distributed.

	// The keys that are pending at the start.
	old      int // healthy ones
	repaired int // those whose receiver has failed until now
	poisoned int // those whose handler always fails
	hanging  int // those whose handler always hangs

	// The load.
	burst, callers int  // so many commands, from so many callers that do not pause
	rate, seconds  int  // so many commands a second, for so long
	hangEvery      int  // One more hanging key comes with every so many commands.
	lockedEvery    int  // So does a command for one key on which the store takes 3 s.
	flaky          bool // The first attempt to deliver each key fails.

	// The fault begins with the load.
	fault fault
	lasts time.Duration
}

// result is what became of the healthy commands of a scene.
type result struct {
	sent, failed int
	undelivered  int
	repeated     int           // calls of the subscriber for an entry that it had accepted, or was handling
	handlers     int           // the most concurrent calls of the subscriber
	writes       int           // of the store
	storeCalls   int           // the most concurrent calls of the store
	lastDelivery time.Duration // since the start
	caughtUp     time.Duration // since the end of the fault; zero if the backlog outlasted the load
}

// run is a scene while it plays.
type run struct {
	scene
	t     *testing.T
	store *store

	opened  []*service
	targets []*service // those that get the commands

	mu      sync.Mutex
	began   time.Time    // zero before the measurement
	broken  bool         // The receiver fails, before the scene.
	pending map[int]bool // the commands that have neither failed nor been delivered
	tried   map[int]bool // the commands whose delivery was attempted
	handled map[int]bool // the commands for which the subscriber has begun its work
	running int          // calls of the subscriber
	result  result
}

func (sc scene) play(t *testing.T) (res result) {
	t.Helper()
	if !*all && (!sc.quick || testing.Short()) {
		t.Skip("runs in make capacity")
	}

	synctest.Test(t, func(t *testing.T) {
		r := &run{scene: sc, t: t, store: newStore(), pending: map[int]bool{}, tried: map[int]bool{}, handled: map[int]bool{}}
		defer r.stop()

		r.leavePendingKeys()
		r.startProcesses()
		res = r.measure()
	})
	t.Logf("%+v", res)
	return res
}

func (r *run) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()

	do()
}

func (r *run) open(db goferry.DB, d definition) *service {
	s, err := goferry.Open(r.t.Context(), db, d)
	if err != nil {
		r.t.Fatal(err)
	}
	r.opened = append(r.opened, s)
	return s
}

func (r *run) close(s *service) {
	if err := s.Close(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

// leavePendingKeys runs the processes that came two days before the scene.
func (r *run) leavePendingKeys() {
	r.locked(func() { r.broken = r.repaired > 0 })
	defer r.locked(func() { r.broken = false })

	earlier := r.open(r.store, r.source())
	for range r.repaired {
		r.submit(earlier)
	}
	for i := range r.poisoned {
		r.submitUnmeasured(earlier, fmt.Sprint("bad", i), "id", poison)
	}
	if r.via != timer {
		r.close(earlier)
		earlier = r.open(r.store, r.withoutViews("source"))
	}

	for range r.old {
		r.submit(earlier)
	}
	r.close(earlier)
	time.Sleep(48 * time.Hour)
}

func (r *run) startProcesses() {
	if !r.wasFast {
		r.store.configure(0, r.newLatency(), 0)
	}

	for range max(1, r.processes) {
		db := r.store.connect()
		if r.via == route || r.via == timer {
			r.open(db, withAwaitedView(r.withoutViews("destination"), r.destination))
		}
		r.targets = append(r.targets, r.open(db, r.source()))
	}
	if r.remote {
		r.targets = []*service{r.open(r.store, r.withoutViews("source"))}
	}

	if r.wasFast {
		r.submitUnmeasured(r.targets[0], "first", "id", unmeasured)
		time.Sleep(time.Second)
	}
}

// newLatency returns the latency of the store from now on.
func (r *run) newLatency() func(key string) time.Duration {
	since := time.Now()
	random := rand.New(rand.NewPCG(3, 4))

	return func(key string) time.Duration {
		factor := 1.0
		switch {
		case strings.HasPrefix(key, "locked"):
			return 3 * time.Second
		case r.fault == storeSlows && time.Since(since) < r.lasts:
			return 1500 * ms
		case r.ramps:
			factor = min(1, time.Since(since).Seconds()/4)
		case r.jitters:
			factor = random.ExpFloat64()
		}
		return time.Duration(factor * float64(r.latency))
	}
}

// measure applies the load, and then waits up to four minutes for the deliveries.
func (r *run) measure() (res result) {
	var pause time.Duration
	if r.fault == storePauses {
		pause = r.lasts
	}
	r.store.configure(r.capacity, r.newLatency(), pause)
	r.locked(func() { r.began = time.Now() })
	writesBefore := r.store.countWrites()

	r.applyLoad()
	for range 240 {
		time.Sleep(time.Second)
		r.locked(func() {
			res = r.result
			res.undelivered = len(r.pending)
		})
		if res.undelivered == 0 {
			break
		}
	}

	res.writes = r.store.countWrites() - writesBefore
	res.storeCalls = r.store.mostCalls()
	return res
}

// applyLoad returns when all commands have their answers. After a fault, it ends early if the backlog is gone.
func (r *run) applyLoad() {
	var load sync.WaitGroup
	defer load.Wait()
	target := func(i int) *service { return r.targets[i%len(r.targets)] }

	for i := range r.hanging {
		load.Go(func() { r.submitUnmeasured(target(i), fmt.Sprint("bad", i), "id", hang) })
	}
	for i := range r.callers {
		load.Go(func() {
			for range r.burst / r.callers {
				r.submit(target(i))
			}
		})
	}

	random := rand.New(rand.NewPCG(1, 2))
	due := time.Now()
	for i := range r.rate * r.seconds {
		due = due.Add(time.Duration(random.ExpFloat64() / float64(r.rate) * float64(time.Second)))
		time.Sleep(untilTick(time.Until(due)))
		if r.hasCaughtUp() {
			return
		}

		load.Go(func() { r.submit(target(i)) })
		if r.lockedEvery > 0 && i%r.lockedEvery == 0 {
			load.Go(func() { r.submitUnmeasured(target(i), "locked", fmt.Sprint(i), unmeasured) })
		}
	}
}

// hasCaughtUp reports whether a fault is over, and less than a quarter of a second's commands are undelivered.
func (r *run) hasCaughtUp() bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	sinceFault := time.Since(r.began) - r.lasts
	if r.fault == none || sinceFault <= 0 || len(r.pending) > r.rate/4 {
		return false
	}
	r.result.caughtUp = sinceFault
	return true
}

// submit sends the next healthy command.
func (r *run) submit(s *service) {
	var n int
	r.locked(func() {
		r.result.sent++
		n = r.result.sent
		r.pending[n] = true
	})
	if r.hangEvery > 0 && n%r.hangEvery == 0 {
		r.submitUnmeasured(s, fmt.Sprint("bad", n), "id", hang)
	}

	if err := r.send(s, fmt.Sprintf("k%06d", n), "id", n); err != nil {
		r.locked(func() {
			r.result.failed++
			delete(r.pending, n)
		})
	}
}

// submitUnmeasured sends a command that only disturbs the others, and may fail.
func (r *run) submitUnmeasured(s *service, key, id string, command int) {
	_ = r.send(s, key, id, command)
}

func (r *run) send(s *service, key, id string, command int) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), cmp.Or(r.deadline, 10*time.Second))
	defer cancel()

	if r.bulk {
		_, errs := s.SubmitAll(ctx, []goferry.Request[int]{{Key: key, ID: id, Command: command}})
		return errs[0]
	}
	_, err := s.Submit(ctx, key, id, command)
	return err
}

// stop ends all processes as a crash would, and waits for the calls that sleep in the store.
func (r *run) stop() {
	r.store.configure(0, noLatency, 0)

	ended, end := context.WithCancel(r.t.Context())
	end()
	for _, s := range r.opened {
		_ = s.Close(ended) // It returns the error of its context.
	}
	time.Sleep(2 * time.Minute)
}
