package kit

import (
	"context"
	"slices"
)

// A probe calls one of the user's functions while its requests fail. The simulation injects its faults around those
// functions, so it never runs their own error handling. [Expire] makes the requests fail by ending their context, and
// [Wire.Interrupt] by cutting their connections.
//
// Any error is a correct answer, and so is a true result: a store may ignore its context, retry, or use a cache. A
// failed write may also land at any later time. So a probe has no session, which expects to see every change, and
// asks only what a late write cannot make false: is everything there that the function has claimed?
type probe struct {
	name   string
	writes bool
	// isLong says that the function may make so many requests that only a sample can be cut.
	isLong bool
	// backsOff says that goferry itself retries within the call, so a long outage would only wait for that.
	backsOff bool
	// prepare sets up a new key without a fault. The trial is nil if a pipeline would not call the function there.
	prepare func(ctx context.Context, key any) (*trial, error)
}

// trial is a call of the function of a probe. It can be repeated unless the probe writes.
type trial struct {
	call func(ctx context.Context) error
	// check judges the latest call, which has returned err. The fault is over by then.
	check func(ctx context.Context, err error) *Violation
}

// probeInputs has the numbers of the inputs that a probe uses.
type probeInputs struct {
	shown    []int // They are committed and projected.
	waiting  []int // They are committed after those, and not projected.
	fresh    []int // They are left to a commit that meets the fault.
	lookedUp []int // They include all others. Each may take a request.
}

// fewInputs suffice for a function that makes one request of each kind.
var fewInputs = probeInputs{shown: numbers(3, 6), waiting: numbers(0, 3), fresh: numbers(6, 8), lookedUp: numbers(0, 8)}

// These are for a function that works in chunks or pages. They need no larger batch or lookup than the scripts do. Every third
// input of a long lookup has a row, so that any chunk can lose one.
var (
	longLookUp = probeInputs{shown: everyThird(firstInputs), waiting: []int{1}, lookedUp: firstInputs}
	longBatch  = probeInputs{waiting: numbers(0, 48), fresh: numbers(0, 48), lookedUp: numbers(0, 48)}
)

func everyThird(all []int) (some []int) {
	for i := 0; i < len(all); i += 3 {
		some = append(some, all[i])
	}
	return some
}

// prober makes the probes of a store.
type prober struct {
	store *Store
	// observer sees what the store holds. It may be another handle, and it repeats the reads that fail.
	observer *Store
	inputs   probeInputs
}

func newProber(store, observer *Store) prober { return prober{store, insistent(observer), fewInputs} }

func (p prober) with(inputs probeInputs) prober {
	p.inputs = inputs
	return p
}

// probes returns the probes that suit any fault. A clear that hides an error only costs a projection, and a listing may be
// incomplete, because the sweeper lists again.
func (p prober) probes() []probe { return append(p.readProbes(), p.viewProbes()...) }

func (p prober) viewProbes() []probe {
	switch {
	case p.store.Rows != nil:
		return []probe{p.missingProbe(), p.putProbe()}
	case p.store.Viewless:
		return nil
	}
	return []probe{p.projectProbe(nil)}
}

// networkProbes adds those that need a fault after which the next request succeeds, or that other parts of the test have
// for an ended context. The most telling ones come first, because the time may not suffice for all.
func (p prober) networkProbes() []probe {
	// Most stores have one request to create an object, and another to replace it.
	all := append(p.probes(), p.commitProbe(p.inputs.shown), p.commitProbe(nil), p.staleCommitProbe())

	batch := p.with(longBatch)
	longViews := batch.viewProbes()
	if p.store.isTable() {
		// A projection gets no long outages, and the time may be over before a read has got as far as Find.
		all = append(all, p.rowProbes()...)
		longViews = []probe{batch.insertProbe()}
	}

	for _, long := range slices.Concat(p.with(longLookUp).readProbes()[:1], longViews, []probe{batch.commitProbe(nil)}) {
		long.isLong = true
		all = append(all, long)
	}

	// A Table has no other requests for these.
	if p.store.Viewless || p.store.isTable() {
		return all
	}
	if p.store.Rows == nil {
		all = append(all, p.projectProbe(p.inputs.shown))
	}
	return append(all, p.lateProjectionProbe())
}

// restartProbes returns a probe for each function, in which that function is the one that has to connect.
func (p prober) restartProbes() []probe {
	commits := []probe{p.commitProbe(p.inputs.shown), p.commitProbe(nil), p.staleCommitProbe()}
	if p.store.isTable() {
		return slices.Concat([]probe{p.getProbe()}, p.rowProbes(), commits)
	}

	all := append(p.probes(), commits...)
	if p.store.Viewless {
		return all
	}
	return append(all, p.lateProjectionProbe())
}

// fill commits and projects the inputs shown, and then commits the inputs waiting. Either may be nil.
func (p prober) fill(ctx context.Context, key any, shown, waiting []int) error {
	call := func(do Do, inputs []int) error {
		if len(inputs) == 0 {
			return nil
		}
		return Insist(ctx, func() error {
			_, err := p.store.Call(do, never, ctx, key, inputs)
			return err
		})
	}

	if err := call(Direct, shown); err != nil {
		return err
	}
	return call(onlyCommit, waiting)
}

// filledRecord is fill, and returns the record after it.
func (p prober) filledRecord(ctx context.Context, key any, shown, waiting []int) (any, error) {
	if err := p.fill(ctx, key, shown, waiting); err != nil {
		return nil, err
	}
	return insistent(p.store).ReadFor(ctx, key, p.inputs.lookedUp)
}

// notInView returns those of ids that the view is known to lack. A view that cannot be read proves nothing, because
// the fault may have cost the store its connection.
func (s *Store) notInView(ctx context.Context, key any, ids []any) []any {
	if len(ids) == 0 {
		return nil
	}

	view, err := s.View(context.WithoutCancel(ctx), key)
	if err != nil {
		return nil
	}
	return without(ids, view)
}

func (s *Store) isTable() bool { return s.TableRow != nil }

// commitName returns what a report calls the user's function that commits.
func (s *Store) commitName() string {
	switch {
	case s.isTable() && s.WritesThrough:
		return "Table.Swap or the commit of outbox.Atomic"
	case s.isTable():
		return "Table.Swap"
	case s.OwnMarks:
		return "Commit"
	}
	return "Write"
}
