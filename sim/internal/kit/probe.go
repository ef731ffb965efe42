package kit

import "context"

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
	// prepare sets up a new key without a fault. The trial is nil if a pipeline would not call the function there.
	prepare func(ctx context.Context, key any) (*trial, error)
}

// trial is a call of the function of a probe. It can be repeated unless the probe writes.
type trial struct {
	call func(ctx context.Context) error
	// check judges the latest call, which has returned err. The fault is over by then.
	check func(ctx context.Context, err error) *Violation
}

// The numbers of the inputs that a probe commits without their rows, that it commits and projects, and that it leaves to
// its trial.
var waitingInputs, shownInputs, freshInputs = numbers(0, 3), numbers(3, 6), numbers(6, 8)

// probeInputs has all of those. A probe looks up no others, because each may take a request.
var probeInputs = numbers(0, 8)

// prober makes the probes of a store.
type prober struct {
	store *Store
	// observer sees what the store holds. It may be another handle, and it repeats the reads that fail.
	observer *Store
}

func newProber(store, observer *Store) prober { return prober{store, insistent(observer)} }

// probes returns the probes that suit any fault. A clear that hides an error only costs a projection, and a listing may be
// incomplete, because the sweeper lists again.
func (p prober) probes() []probe {
	all := p.readProbes()

	switch {
	case p.store.Rows != nil:
		all = append(all, p.missingProbe(), p.putProbe())
	case !p.store.Viewless:
		all = append(all, p.projectProbe(nil))
	}
	return all
}

// networkProbes adds those that need a fault after which the next request succeeds, or that other parts of the test have
// for an ended context. The most telling ones come first, because the time may not suffice for all.
func (p prober) networkProbes() []probe {
	// Most stores have one request to create an object, and another to replace it.
	all := append(p.probes(), p.commitProbe(shownInputs), p.commitProbe(nil), p.staleCommitProbe())

	// A Table has no other requests for these.
	if p.store.Viewless || p.store.isTable() {
		return all
	}
	if p.store.Rows == nil {
		all = append(all, p.projectProbe(shownInputs))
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
	return insistent(p.store).ReadFor(ctx, key, probeInputs)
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
