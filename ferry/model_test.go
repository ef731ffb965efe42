package ferry_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/schedule"
)

// model does what a ferry should do, with slices and maps. It keeps no counts: it counts each time
// what there is a bound on.
type model struct {
	cfg            ferry.Config // with the defaults filled in
	keyless        bool         // Every parcel has the key onlyKey, and each call has a lane of its own.
	lookup         bool         // A call gets each input once, and is cancelled when its callers have left.
	distinct       bool         // MaxBatch does not count duplicates.
	ranked         bool
	lanes          map[string]*modelLane
	waitingForRoom []*parcel // those that have a place of their key
	calls          []*modelCall
	fls            []*modelFlush
	limits         map[string]int // of the batches of keys that have timed out
	now            time.Time
	turn           int  // the number of times that a lane has begun to linger or become ready
	given          int  // the number of times that a lane has got a slot
	passed         bool // the last of them had passed others

	callTime time.Duration // how long the latest call with an output took
	looked   time.Time     // when a worker last looked for a lane

	window       *modelWindow // nil unless the store throttles
	defaultSlots bool         // The ferry's MaxInFlight is not set.

	refused  map[ferry.Bound]uint64
	overdue  uint64
	closing  bool
	aborted  bool
	graceEnd time.Time // set once aborted
}

type modelLane struct {
	key             string
	queue           []*parcel
	waitingForPlace []*parcel
	call            *modelCall
	lingering       bool
	until           time.Time
	ready           bool
	since           int       // turn when it began to linger or became ready
	joined          int       // given when it became ready
	single          bool      // it has had one input since then, which is not a part
	newest          time.Time // when the last input arrived that it had by then
}

type modelCall struct {
	trip    *voyage
	lane    *modelLane // the lane that is busy with it
	start   time.Time
	parcels []*parcel
	settled bool
	slot    string    // held, lent during a pause, awaited after it, throttled, or empty: the call goes on without one
	paused  time.Time // when the pause began
	cancel  time.Time // when it is cancelled because its callers have left; zero until they have

	requests modelRequests
}

type modelFlush struct{ parcels []*parcel }

// parcel is an input, with what the model knows of it, and what its caller got.
type parcel struct {
	id     int
	input  *parcel // whose ID its caller submits: the parcel itself, or the earlier one that it duplicates
	key    string
	weight int
	rank   int64 // 0 in a ferry without ranks
	cancel context.CancelFunc
	got    atomic.Pointer[string]

	deadline time.Time // zero if it has none
	inside   bool      // It is submitted from inside a running call of the ferry.

	since  time.Time
	want   string // what its caller should get; empty while there is no answer
	landed bool
	part   *[]*parcel // the part of a split batch that it is in, nil if it has not been sent
}

// notSent returns what the error of p should say of its fate if it fails while it is queued.
func (p *parcel) notSent() string {
	if p.part != nil {
		return "not written: "
	}
	return "not sent: "
}

// voyage is a call of the ferry, which does what the test says.
type voyage struct {
	ctx  context.Context
	key  string
	ids  []int // of the parcels of its callers
	got  []int // of the inputs that it got
	back chan func() ([]int, error)
	do   chan func() // functions to run in the call before it returns
}

// onlyKey is the model's name for the key of a keyless ferry.
const onlyKey = "all"

func (m *model) lane(key string) *modelLane {
	if m.lanes[key] == nil {
		m.lanes[key] = &modelLane{key: key}
	}
	return m.lanes[key]
}

func weightOf(parcels []*parcel) (sum int) {
	for _, p := range parcels {
		sum += p.weight
	}
	return sum
}

func (m *model) queued() (n, weight int) {
	for _, l := range m.lanes {
		n += len(l.queue)
		weight += weightOf(l.queue)
	}
	return n, weight
}

func (m *model) places(l *modelLane) int {
	n := len(l.queue)
	for _, p := range m.waitingForRoom {
		if p.key == l.key {
			n++
		}
	}
	return n
}

func (m *model) out() (n int) {
	for _, l := range m.lanes {
		if l.call != nil {
			n++
		}
	}
	return n
}

// slots returns the number of calls whose slot is in this state.
func (m *model) slots(where string) (n int) {
	for _, c := range m.calls {
		if c.slot == where {
			n++
		}
	}
	return n
}

// resumePaused gives free slots to the calls that are first in the queue and want to go on.
func (m *model) resumePaused() {
	for l := m.lanes[m.nextReady()]; l != nil && l.call != nil && m.mayDispatch(); l = m.lanes[m.nextReady()] {
		m.takeTurn(l)
		l.call.slot = "held"
	}
}

// endAwaits lets those calls go on without a slot that wait for one although their context has
// ended.
func (m *model) endAwaits() {
	for _, c := range m.calls {
		if c.slot == "awaited" && m.ended(c) {
			c.slot, c.lane.ready = "", false
		}
	}
}

func (m *model) ended(c *modelCall) bool {
	return m.aborted || m.deserted(c) || !m.now.Before(c.start.Add(m.cfg.BatchTimeout))
}

func (m *model) full() bool {
	n, weight := m.queued()
	return len(m.waitingForRoom) > 0 || n >= m.cfg.MaxQueued-m.kept() || weight >= m.cfg.MaxQueuedWeight
}

// kept returns the part of MaxQueued that is kept for keys that hold little.
func (m *model) kept() int {
	return max(0, min(m.cfg.MaxQueued/4, m.cfg.MaxQueued-m.cfg.MaxQueuedPerKey))
}

func (m *model) fits(p *parcel) bool { return m.fitsByNumber(p) && m.fitsByWeight(p) }

func (m *model) fitsByNumber(p *parcel) bool {
	n, _ := m.queued()
	return n < m.cfg.MaxQueued-m.kept() || n+len(m.lane(p.key).queue) < m.cfg.MaxQueued
}

func (m *model) fitsByWeight(p *parcel) bool {
	_, weight := m.queued()
	return weight+p.weight <= m.cfg.MaxQueuedWeight
}

// passes reports whether p need not wait behind others for the room that there is for it.
func (m *model) passes(p *parcel) bool {
	return len(m.waitingForRoom) == 0 || m.fitsByWeight(m.waitingForRoom[0]) &&
		!slices.ContainsFunc(m.waitingForRoom, func(other *parcel) bool { return other.key == p.key })
}

func (m *model) flushing(l *modelLane) bool {
	return slices.ContainsFunc(m.fls, func(fl *modelFlush) bool {
		return slices.ContainsFunc(fl.parcels, func(p *parcel) bool { return slices.Contains(l.queue, p) })
	})
}

func (m *model) mayLinger(l *modelLane) bool {
	return m.cfg.Linger > 0 && !m.closing && !m.flushing(l) && l.queue[0].part == nil && m.count(l.queue) < m.cfg.MaxBatch && weightOf(l.queue) < m.cfg.MaxWeight &&
		m.places(l) < m.cfg.MaxQueuedPerKey && len(l.waitingForPlace) == 0 && !m.full()
}

func (m *model) updateStage(l *modelLane) {
	switch {
	case l.call != nil || l.ready && len(l.queue) > 0:
	case len(l.queue) == 0:
		l.ready, l.lingering = false, false
		if m.places(l)+len(l.waitingForPlace) == 0 {
			delete(m.lanes, l.key)
		}
	case !m.mayLinger(l), !l.lingering && m.now.Sub(l.queue[0].since) >= m.cfg.Linger:
		m.makeReady(l)
	case !l.lingering:
		m.turn++
		l.lingering, l.until, l.since = true, m.now.Add(m.cfg.Linger), m.turn
	}
}

func (m *model) makeReady(l *modelLane) {
	m.turn++
	l.lingering, l.ready, l.since, l.joined = false, true, m.turn, m.given
	l.single = l.call == nil && len(l.queue) == 1 && l.queue[0].part == nil
	if l.call == nil {
		l.newest = l.queue[len(l.queue)-1].since
	}
}

// endLingers ends lingers in the order in which they began: those whose time is up if due is set,
// otherwise all.
func (m *model) endLingers(due bool) {
	var lanes []*modelLane
	for _, l := range m.lanes {
		if l.lingering && !(due && l.until.After(m.now)) {
			lanes = append(lanes, l)
		}
	}
	slices.SortFunc(lanes, bySince)
	for _, l := range lanes {
		m.makeReady(l)
	}
}

func bySince(l, other *modelLane) int { return cmp.Compare(l.since, other.since) }

func (m *model) refuse(p *parcel, bound ferry.Bound) {
	m.refused[bound]++
	p.want = "not sent: " + string(bound)
}

// sharedBound returns the bound for which p, or the first in the line that it is in, waits.
func (m *model) sharedBound(p *parcel) ferry.Bound {
	if len(m.waitingForRoom) > 0 {
		p = m.waitingForRoom[0]
	}
	if m.fitsByNumber(p) {
		return ferry.MaxQueuedWeight
	}
	return ferry.MaxQueued
}

func (m *model) submit(p *parcel) {
	switch {
	case p.weight > m.cfg.MaxWeight || p.weight > m.cfg.MaxQueuedWeight:
		p.want = "not sent: weight"
		return
	case p.inside:
		p.want = "not sent: reentrant"
		return
	case m.closing:
		p.want = "not sent: closed"
		return
	}
	p.since = m.now
	l := m.lane(p.key)
	switch {
	case len(l.waitingForPlace) == 0 && m.places(l) < m.cfg.MaxQueuedPerKey:
		m.room(p)
	case m.cfg.Overflow == ferry.Reject:
		m.refuse(p, ferry.MaxQueuedPerKey)
	default:
		l.waitingForPlace = append(l.waitingForPlace, p)
	}
	m.updateStage(l)
}

func (m *model) room(p *parcel) {
	if m.fits(p) && m.passes(p) {
		m.accept(p)
		return
	}
	m.endLingers(false)
	if m.cfg.Overflow == ferry.Reject {
		m.refuse(p, m.sharedBound(p))
	} else {
		m.waitingForRoom = append(m.waitingForRoom, p)
	}
}

func (m *model) accept(p *parcel) {
	l := m.lane(p.key)
	l.queue = append(l.queue, p)
	l.single = l.single && len(l.queue) == 1
	if m.full() {
		m.endLingers(false)
	}
	m.updateStage(l)
}

func (m *model) admit(l *modelLane) {
	for len(m.waitingForRoom) > 0 && m.fits(m.waitingForRoom[0]) {
		p := m.waitingForRoom[0]
		m.waitingForRoom = m.waitingForRoom[1:]
		m.accept(p)
	}
	for len(l.waitingForPlace) > 0 && m.places(l) < m.cfg.MaxQueuedPerKey {
		p := l.waitingForPlace[0]
		l.waitingForPlace = l.waitingForPlace[1:]
		m.room(p)
	}
}

// readyLanes returns the lanes that wait for a slot, in the order in which they came.
func (m *model) readyLanes() (lanes []*modelLane) {
	for _, l := range m.lanes {
		if l.ready {
			lanes = append(lanes, l)
		}
	}
	slices.SortFunc(lanes, bySince)
	return lanes
}

// nextReady returns the key of the lane whose turn it is, empty if there is none.
func (m *model) nextReady() string {
	lanes := m.readyLanes()
	if len(lanes) == 0 {
		return ""
	}
	if m.firstIsExpiring(lanes[0]) {
		return lanes[len(lanes)-1].key
	}
	if i := slices.IndexFunc(lanes, func(l *modelLane) bool { return l.single }); i >= 0 && len(lanes) > m.cfg.MaxInFlight && !m.passed {
		if l := lanes[i]; 2*(m.given-l.joined) >= m.cfg.MaxInFlight && !m.firstIsExpiring(l) {
			return l.key
		}
	}
	return lanes[0].key
}

// takeTurn is for l, whose turn it is.
func (m *model) takeTurn(l *modelLane) {
	m.passed = l != m.readyLanes()[0]
	m.given++
	l.ready = false
}

// nextBatch returns the parcels of the next call of l: the first part if there is one, otherwise those with
// the lowest ranks.
func (m *model) nextBatch(l *modelLane) []*parcel {
	queue := slices.Clone(l.queue)
	if queue[0].part == nil {
		slices.SortStableFunc(queue, func(p, other *parcel) int { return cmp.Compare(p.rank, other.rank) })
	}
	n := 0
	for n < len(queue) && queue[n].part == queue[0].part && m.fitsBatch(l, queue[:n+1]) {
		n++
	}
	if m.keyless && !m.ranked && queue[0].part == nil {
		return m.passExpiring(l, n)
	}
	return queue[:n]
}

// isNext reports whether v is the call that should start next.
func (m *model) isNext(v *voyage) bool {
	return v.key == m.nextReady() && v.ids[0] == m.nextBatch(m.lanes[v.key])[0].id
}

// take does in the model what the start of a call does in the ferry.
func (m *model) take(v *voyage) error {
	m.resumePaused()
	l := m.lanes[v.key]
	switch {
	case l == nil || v.key != m.nextReady():
		return fmt.Errorf("a call of key %s: it is the turn of %q", v.key, m.nextReady())
	case !m.mayDispatch():
		return fmt.Errorf("a call of key %s: no slot is free", v.key)
	}
	batch := m.nextBatch(l)
	var want []int
	for _, p := range batch {
		want = append(want, p.id)
	}
	if !slices.Equal(v.ids, want) {
		return fmt.Errorf("a call of key %s: got %v, want %v", v.key, v.ids, want)
	}
	m.takeTurn(l)
	if want := m.inputsOf(batch); !slices.Equal(v.got, want) {
		return fmt.Errorf("a call of key %s: got the inputs %v, want %v", v.key, v.got, want)
	}
	l.queue = slices.DeleteFunc(l.queue, func(p *parcel) bool { return slices.Contains(batch, p) })
	l.call = &modelCall{trip: v, lane: l, start: m.now, parcels: batch, slot: "held"}
	m.calls = append(m.calls, l.call)
	m.admit(l)
	if m.keyless {
		own := m.lane(fmt.Sprint("call ", m.given))
		own.call, l.call = l.call, nil
		own.call.lane = own
		m.updateStage(l)
	}
	return nil
}

// settle answers those parcels of c that have no answer.
func (m *model) settle(c *modelCall, want string) {
	c.settled = true
	for _, p := range c.parcels {
		p.landed = true
		p.want = cmp.Or(p.want, want)
	}
}

// resize implements law ShrinkingBatches. It is called before c is settled by its return.
// ok says that some input has an output, and failed that some input has none.
func (m *model) resize(c *modelCall, ok, failed, deserted bool) {
	key, size, took, timeout := c.trip.key, m.count(c.parcels), m.now.Sub(c.start), m.cfg.BatchTimeout
	if m.limits == nil {
		m.limits = map[string]int{}
	}
	switch {
	case size > 1 && (c.settled || deserted && took >= timeout/2 || failed && took >= timeout):
		m.limits[key] = max(1, int(time.Duration(size)*timeout/(2*max(took, timeout))))
	case ok && size == m.limits[key] && took < timeout/4:
		m.limits[key] = min(2*size, m.cfg.MaxBatch)
	case ok && size == m.limits[key]:
		m.limits[key] = min(size+size/8+1, m.cfg.MaxBatch)
	}
}

func (m *model) returned(c *modelCall, want string) {
	if !c.settled {
		m.settle(c, want)
	}
	m.calls = slices.DeleteFunc(m.calls, func(other *modelCall) bool { return other == c })
	c.lane.call, c.lane.ready = nil, false
	m.updateStage(c.lane)
	if m.keyless {
		m.updateStage(m.lane(onlyKey))
	}
}

// split puts the parcels of c back into their queue in parts: those before the one at fault, that
// one, and those behind it, or two halves.
func (m *model) split(c *modelCall, culprit int) {
	l := m.lane(c.trip.key)
	if !c.settled {
		var again []*parcel
		for _, members := range m.parts(c.parcels, culprit) {
			part := new([]*parcel)
			for _, p := range members {
				if p.want == "" {
					p.part = part
					again = append(again, p)
				} else {
					p.landed = true
				}
			}
		}
		l.queue = append(again, l.queue...)
		c.parcels = nil
		if m.aborted {
			m.dropQueue(l)
		} else if m.full() {
			m.endLingers(false)
		}
	}
	m.returned(c, "")
}

// dropQueue answers the parcels in the queue of l, which will not be sent any more.
func (m *model) dropQueue(l *modelLane) {
	for _, p := range l.queue {
		p.want, p.landed = p.notSent()+"closed", true
	}
	l.queue = nil
}

// leave takes back p, wherever it is.
func (m *model) leave(p *parcel, reason string) {
	l := cmp.Or(m.lanes[p.key], &modelLane{}) // A keyless queue may be gone while p is in flight.
	is := func(other *parcel) bool { return other == p }
	switch {
	case slices.Contains(m.waitingForRoom, p):
		m.waitingForRoom = slices.DeleteFunc(m.waitingForRoom, is)
	case slices.Contains(l.waitingForPlace, p):
		l.waitingForPlace = slices.DeleteFunc(l.waitingForPlace, is)
	case slices.Contains(l.queue, p):
		l.queue = slices.DeleteFunc(l.queue, is)
		p.landed = true
	default:
		p.want = "unknown: " + reason
		m.abandon(p)
		return
	}
	p.want = cmp.Or(p.want, p.notSent()+reason)
	m.admit(l)
	m.updateStage(l)
}

func (m *model) runOutOfPatience(p *parcel) {
	if slices.Contains(m.waitingForRoom, p) {
		m.refuse(p, m.sharedBound(p))
	} else {
		m.refuse(p, ferry.MaxQueuedPerKey)
	}
	m.leave(p, "")
}

func (m *model) waiting() []*parcel {
	all := slices.Clone(m.waitingForRoom)
	for _, l := range m.lanes {
		all = append(all, l.waitingForPlace...)
	}
	return all
}

func (m *model) close() {
	for _, p := range m.waiting() {
		p.want = "not sent: closed"
	}
	m.closing, m.waitingForRoom = true, nil
	m.endLingers(false)
	for _, l := range m.lanes {
		l.waitingForPlace = nil
		m.updateStage(l)
	}
}

func (m *model) abort() {
	m.aborted, m.graceEnd = true, m.now.Add(m.cfg.CancelGrace)
	defer m.endAwaits()
	for _, l := range m.lanes {
		m.dropQueue(l)
		m.updateStage(l)
	}
}

// next returns what happens next without an action of the test, and when: at limit at the latest.
func (m *model) next(limit time.Time) (time.Time, func()) {
	at, do := limit, func() {}
	due := func(t time.Time, f func()) {
		if t.Before(at) || t.Equal(limit) && at.Equal(limit) {
			at, do = t, f
		}
	}
	for _, l := range m.lanes {
		if l.lingering {
			due(l.until, func() { m.endLingers(true) })
		}
	}
	if m.window != nil {
		due(m.window.nextReview, m.reviewWindow)
	}
	if m.cfg.Overflow > 0 {
		for _, p := range m.waiting() {
			due(p.since.Add(time.Duration(m.cfg.Overflow)), func() { m.runOutOfPatience(p) })
		}
	}
	for _, p := range m.unanswered() {
		if !p.deadline.IsZero() {
			due(p.deadline, func() { m.leave(p, "deadline") })
		}
	}
	for _, c := range m.calls {
		for _, end := range []time.Time{c.start.Add(m.cfg.BatchTimeout), c.cancel} {
			if end.After(m.now) {
				due(end, m.endAwaits)
			}
		}
		if !c.settled {
			due(c.start.Add(m.cfg.BatchTimeout+m.cfg.CancelGrace), func() {
				for _, other := range m.calls {
					if !other.settled && other.start.Equal(c.start) {
						m.settle(other, "unknown: still out")
						m.overdue++
					}
				}
			})
			if m.aborted {
				due(m.graceEnd, func() {
					for _, other := range m.calls {
						if !other.settled {
							m.settle(other, "unknown: still out")
							m.overdue++
						}
					}
				})
			}
		}
	}
	return at, do
}

// drained reports whether Close should have returned.
func (m *model) drained() bool {
	return m.closing && (len(m.lanes) == 0 || m.aborted && !m.now.Before(m.graceEnd))
}

// subject is a ferry of any form. Its inputs are the IDs of parcels.
type subject interface {
	Submit(ctx context.Context, id int) (int, error)
	Flush(context.Context) error
	FlushKey(context.Context, string) error
	Close(context.Context) error
	Stats() ferry.Stats[string]
}

// keylessSubject gives a keyless ferry the key type of the model.
type keylessSubject[O any] struct {
	*ferry.Ferry[struct{}, int, O]
}

func (k keylessSubject[O]) FlushKey(ctx context.Context, _ string) error {
	return k.Ferry.FlushKey(ctx, struct{}{})
}

func (k keylessSubject[O]) Stats() ferry.Stats[string] {
	s := k.Ferry.Stats()
	named := ferry.Stats[string]{Lanes: s.Lanes, Waiting: s.Waiting, Queued: s.Queued, QueuedWeight: s.QueuedWeight, InFlight: s.InFlight,
		OldestCall: s.OldestCall, Overdue: s.Overdue, Pausing: s.Pausing, OldestPause: s.OldestPause, OldestWait: s.OldestWait, Refused: s.Refused}
	if s.InFlight > 0 {
		named.OldestCallKey = onlyKey
	}
	return named
}

// machine does the same to a ferry and to its model, and compares them.
type machine struct {
	model
	f        subject
	parcels  []*parcel
	nests    []*nest
	flushes  []*flushed
	closed   *flushed
	released atomic.Bool

	mu      sync.Mutex
	started []*voyage // those that the model has not taken yet
	all     []*voyage
}

func (m *machine) parcel(id int) *parcel { return m.parcels[id-1] }

func (m *machine) call(ctx context.Context, key string, inputs []int) ([]int, error) {
	v := &voyage{ctx: ctx, key: key, got: slices.Clone(inputs), back: make(chan func() ([]int, error), 1), do: make(chan func())}
	for _, caller := range ferry.Callers(ctx) {
		v.ids = append(v.ids, caller.Value(parcelKey{}).(int))
	}
	m.mu.Lock()
	m.started, m.all = append(m.started, v), append(m.all, v)
	m.mu.Unlock()
	if m.released.Load() {
		return v.got, nil
	}
	for {
		select {
		case do := <-v.do:
			do()
		case answer := <-v.back:
			return answer()
		}
	}
}

// told returns what a caller got, in the words of the model.
func told(p *parcel, out int, err error) string {
	if err == nil {
		if out != p.input.id {
			return fmt.Sprint("the answer of ", out)
		}
		return "ok"
	}
	fate := "unknown: "
	if ferry.NotSent(err) {
		fate = "not sent: "
	} else if failure.IsNotWritten(err) {
		fate = "not written: "
	}
	if bound, ok := errors.AsType[*ferry.BoundError](err); ok {
		return fate + string(bound.Bound)
	}
	if _, ok := errors.AsType[*failure.PanicError](err); ok {
		return fate + "panic"
	}
	if _, ok := errors.AsType[*ferry.CountError](err); ok {
		return fate + "count"
	}
	if strings.Contains(err.Error(), "the batch was not split") {
		return fate + "not split"
	}
	for reason, name := range map[error]string{
		context.Canceled: "canceled", ferry.ErrClosed: "closed", ferry.ErrStillOut: "still out",
		ferry.ErrGoexit: "goexit", ferry.ErrWeight: "weight", errBoom: "boom", errTooMuch: "too much",
		context.DeadlineExceeded: "deadline", ferry.ErrReentrant: "reentrant", backends.ErrTooLarge: "too large",
	} {
		if errors.Is(errors.Unwrap(err), reason) { // After BatchTimeout, err itself also matches DeadlineExceeded.
			return fate + name
		}
	}
	return fate + err.Error()
}

func (m *machine) submit(t *rapid.T) {
	p := &parcel{
		id:     len(m.parcels) + 1,
		key:    rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "key"),
		weight: rapid.IntRange(0, 4).Draw(t, "weight"),
	}
	if m.keyless {
		p.key = onlyKey
	}
	if m.ranked {
		p.rank = rapid.Int64Range(-2, 2).Draw(t, "rank")
	}
	m.drawInput(t, p)
	m.parcels = append(m.parcels, p)
	ctx := m.drawContext(t, p)
	go func() {
		out, err := m.f.Submit(ctx, p.input.id)
		s := told(p, out, err)
		p.got.Store(&s)
	}()
	synctest.Wait()
	m.model.submit(p)
}

func (m *machine) leave(t *rapid.T) {
	var live []*parcel
	for _, p := range m.parcels {
		if p.want == "" {
			live = append(live, p)
		}
	}
	if len(live) == 0 {
		t.Skip("nobody waits")
	}
	p := rapid.SampledFrom(live).Draw(t, "parcel")
	p.cancel()
	synctest.Wait()
	m.model.leave(p, "canceled")
}

// draw returns one of the calls that are out and do not wait for their slot.
func (m *machine) draw(t *rapid.T) *modelCall {
	var calls []*modelCall
	for _, c := range m.calls {
		if c.slot != "awaited" {
			calls = append(calls, c)
		}
	}
	if len(calls) == 0 {
		t.Skip("no call is out")
	}
	return rapid.SampledFrom(calls).Draw(t, "call")
}

// pause lets a call give its slot away, or ask for it again.
func (m *machine) pause(t *rapid.T) {
	c := m.draw(t)
	slot := c.trip.ctx.Value(schedule.SlotKey{}).(schedule.Slot)
	if c.slot == "lent" {
		c.trip.do <- func() { slot.Take(c.trip.ctx) }
		synctest.Wait()
		c.slot = "awaited"
		m.makeReady(c.lane)
		m.endAwaits()
		return
	}
	var want error
	if c.slot == "held" && m.slots("lent") >= m.cfg.MaxPausing {
		want = ferry.ErrCrowded
	} else if c.slot == "held" {
		c.slot, c.paused = "lent", m.now
	}
	got := make(chan error, 1)
	c.trip.do <- func() { got <- slot.Yield() }
	if err := <-got; !errors.Is(err, want) {
		t.Fatalf("a pause of key %s: got %v, want %v", c.trip.key, err, want)
	}
	synctest.Wait()
}

func (m *machine) complete(t *rapid.T) {
	c := m.draw(t)
	got := c.trip.got
	ways := []string{"ok", "ok", "ok", "unknown: boom", "unknown: panic", "unknown: goexit", "split", "split", "rejected", "some fail"}
	if !m.lookup { // A map has no wrong length.
		ways = append(ways, "unknown: count")
	}
	how := rapid.SampledFrom(ways).Draw(t, "how")
	culprit := -1
	var errs ferry.InputErrors
	switch how {
	case "split":
		culprit = rapid.IntRange(-1, len(got)-1).Draw(t, "culprit")
	case "some fail":
		errs = rapid.SliceOfN(rapid.SampledFrom([]error{nil, nil, errBoom, errTooLarge}), len(got), len(got)).Draw(t, "errs")
	}
	c.trip.back <- func() ([]int, error) {
		switch how {
		case "unknown: boom":
			return got, errBoom
		case "unknown: panic":
			panic(errBoom)
		case "unknown: count":
			return append(got, 0), nil
		case "unknown: goexit":
			runtime.Goexit()
		case "split":
			return nil, &divisible{culprit}
		case "rejected":
			return nil, errTooLarge
		case "some fail":
			return got, errs
		}
		return got, nil
	}
	synctest.Wait()
	m.measure(c, how, errs)
	switch {
	case how == "some fail":
		m.failSome(c, errs)
		m.returned(c, "ok")
	case how == "rejected" && (!m.keyless || len(got) == 1):
		m.returned(c, "not written: too large")
	case how == "rejected" && !m.lookup:
		m.returned(c, "unknown: not split")
	case how != "split" && how != "rejected":
		m.returned(c, how)
	case len(got) == 1:
		m.returned(c, "not written: too much")
	default:
		m.split(c, culprit)
	}
}

func (m *machine) flush(t *rapid.T) {
	key := rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "key")
	if m.keyless && key != "" {
		key = onlyKey
	}
	m.flushes = append(m.flushes, flushing(func(ctx context.Context) error {
		if key == "" {
			return m.f.Flush(ctx)
		}
		return m.f.FlushKey(ctx, key)
	}))
	fl := &modelFlush{}
	for _, l := range m.lanes {
		if key == "" || key == l.key || m.keyless {
			fl.parcels = append(fl.parcels, l.queue...)
			if l.call != nil && !l.call.settled {
				fl.parcels = append(fl.parcels, l.call.parcels...)
			}
		}
	}
	m.fls = append(m.fls, fl)
	if key == "" {
		m.endLingers(false)
	} else if l := m.lanes[key]; l != nil && len(l.queue) > 0 {
		m.updateStage(l)
	}
}

func (m *machine) close(t *rapid.T) {
	if m.closing || len(m.parcels) < 12 {
		t.Skip("not yet, or done")
	}
	m.closed = flushing(m.f.Close)
	m.model.close()
}

func (m *machine) abort(t *rapid.T) {
	if !m.closing || m.aborted || m.drained() {
		t.Skip("nothing to give up")
	}
	m.closed.cancel()
	m.model.abort()
}

// pass lets time pass, and stops whenever something happens.
func (m *machine) pass(t *rapid.T, d time.Duration) {
	for limit := m.now.Add(d); m.now.Before(limit); {
		at, do := m.next(limit)
		time.Sleep(at.Sub(m.now))
		synctest.Wait()
		m.now = at
		do()
		m.check(t)
	}
}

// check compares everything that can be observed.
func (m *machine) check(t *rapid.T) {
	m.mu.Lock()
	started := m.started
	m.started = nil
	m.mu.Unlock()
	m.resumePaused()
	if m.nextReady() != "" && m.mayDispatch() {
		m.looked = m.now
	}
	for len(started) > 0 {
		// Calls that start at the same time may be recorded in any order.
		m.resumePaused()
		i := max(0, slices.IndexFunc(started, m.isNext))
		if err := m.take(started[i]); err != nil {
			t.Fatal(err)
		}
		started = slices.Delete(started, i, i+1)
	}
	m.resumePaused()
	for _, l := range m.lanes {
		if l.ready && m.mayDispatch() {
			t.Fatalf("key %s is ready and a slot is free, but there is no call", l.key)
		}
		if l.lingering && !m.mayLinger(l) {
			t.Fatalf("key %s lingers and should not", l.key)
		}
	}
	for _, p := range m.parcels {
		got := ""
		if s := p.got.Load(); s != nil {
			got = *s
		}
		if got != p.want {
			t.Fatalf("parcel %d of key %s: got %q, want %q", p.id, p.key, got, p.want)
		}
	}
	for i, fl := range m.fls {
		want := !slices.ContainsFunc(fl.parcels, func(p *parcel) bool { return !p.landed })
		if r := m.flushes[i].reply.Load(); (r != nil) != want || r != nil && r.err != nil {
			t.Fatalf("flush %d: got %+v, want returned: %v", i, r, want)
		}
	}
	m.checkClosed(t)
	m.checkContexts(t)
	m.checkStats(t)
}

func (m *machine) checkClosed(t *rapid.T) {
	if !m.closing {
		return
	}
	var want error
	if m.aborted {
		want = context.Canceled
	}
	if r := m.closed.reply.Load(); (r != nil) != m.drained() || r != nil && !errors.Is(r.err, want) {
		t.Fatalf("Close: got %+v, want returned: %v, with %v", r, m.drained(), want)
	}
}

func (m *machine) checkContexts(t *rapid.T) {
	for _, c := range m.calls {
		var want error
		switch deadline := c.start.Add(m.cfg.BatchTimeout); {
		case m.aborted && deadline.After(m.graceEnd.Add(-m.cfg.CancelGrace)):
			want = context.Canceled
		case m.deserted(c) && c.cancel.Before(deadline):
			want = context.Canceled
		case !m.now.Before(deadline):
			want = context.DeadlineExceeded
		}
		if got := c.trip.ctx.Err(); !errors.Is(got, want) {
			t.Fatalf("context of a call of key %s: got %v, want %v", c.trip.key, got, want)
		}
	}
}

func (m *machine) checkStats(t *rapid.T) {
	got := m.f.Stats()
	queued, weight := m.queued()
	var oldest, pause, longest time.Duration
	key := ""
	for _, c := range m.calls {
		if out := m.now.Sub(c.start); key == "" || out > longest {
			longest, key = out, c.trip.key
		}
		if c.slot == "lent" {
			pause = max(pause, m.now.Sub(c.paused))
		}
	}
	for _, l := range m.lanes {
		for _, p := range l.queue {
			oldest = max(oldest, m.now.Sub(p.since))
		}
	}
	keys := len(m.lanes)
	if m.keyless {
		keys = min(keys, 1)
	}
	want := ferry.Stats[string]{Lanes: keys, Waiting: len(m.waiting()), Queued: queued, QueuedWeight: weight,
		InFlight: m.out(), OldestCall: longest, OldestCallKey: key, Overdue: m.overdue, Pausing: m.slots("lent"), OldestPause: pause, OldestWait: oldest, Refused: m.refused}
	if !maps.Equal(got.Refused, want.Refused) {
		t.Fatalf("refused: got %v, want %v", got.Refused, want.Refused)
	}
	got.Refused, want.Refused = nil, nil
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("stats: got %+v, want %+v", got, want)
	}
}

// release lets all calls return, so that the bubble can end even if the test has failed.
func (m *machine) release() {
	m.released.Store(true)
	m.mu.Lock()
	for _, v := range m.all {
		select {
		case v.back <- func() ([]int, error) { return v.got, nil }:
		default: // The call has returned.
		}
	}
	m.mu.Unlock()
	for _, p := range m.parcels {
		p.cancel()
	}
	_ = m.f.Close(context.Background())
	for _, n := range m.nests {
		n.close()
	}
	for _, fl := range m.flushes {
		fl.cancel()
	}
	if m.closed != nil {
		m.closed.cancel()
	}
	synctest.Wait()
}

// The durations differ by odd nanoseconds, so that things of different kinds never happen at the
// same instant. Their order would not be defined.
func drawConfig(t *rapid.T) ferry.Config {
	small := func(name string, unlimited int) int {
		return rapid.SampledFrom([]int{1, 2, 3, 5, unlimited}).Draw(t, name)
	}
	return ferry.Config{
		MaxBatch:        small("MaxBatch", 256),
		MaxWeight:       rapid.SampledFrom([]int{3, 6, math.MaxInt}).Draw(t, "MaxWeight"),
		MaxQueued:       rapid.SampledFrom([]int{1, 2, 4, 5, 9, 256}).Draw(t, "MaxQueued"),
		MaxQueuedWeight: rapid.SampledFrom([]int{4, 8, math.MaxInt}).Draw(t, "MaxQueuedWeight"),
		MaxQueuedPerKey: small("MaxQueuedPerKey", 256),
		MaxInFlight:     rapid.IntRange(1, 3).Draw(t, "MaxInFlight"),
		MaxPausing:      rapid.IntRange(1, 2).Draw(t, "MaxPausing"),
		Linger:          rapid.SampledFrom([]time.Duration{0, 3*time.Millisecond + 17}).Draw(t, "Linger"),
		Overflow:        rapid.SampledFrom([]ferry.Overflow{ferry.Reject, ferry.Wait, ferry.WaitUpTo(5*time.Millisecond + 131)}).Draw(t, "Overflow"),
		BatchTimeout:    rapid.SampledFrom([]time.Duration{8*time.Millisecond + 241, time.Hour}).Draw(t, "BatchTimeout"),
		CancelGrace:     2*time.Millisecond + 142,
	}
}

// TestModel checks what can be seen in the history of one ferry: laws PerKeyOrder, BatchFormation,
// FairDispatch, ExactLimits, OneResult, Cancellation, BatchDeadline and GracefulClose.
func TestModel(t *testing.T) { checkModel(t, form{}) }

// The same for the other forms: laws KeylessBatches and OrderByRank.
func TestKeylessModel(t *testing.T)       { checkModel(t, form{keyless: true}) }
func TestRankedModel(t *testing.T)        { checkModel(t, form{ranked: true}) }
func TestRankedKeylessModel(t *testing.T) { checkModel(t, form{keyless: true, ranked: true}) }

// And for lookups: law Lookups.
func TestLookupModel(t *testing.T) { checkModel(t, form{keyless: true, lookup: true}) }
func TestDistinctLookupModel(t *testing.T) {
	checkModel(t, form{keyless: true, lookup: true, distinct: true})
}
func TestRankedDistinctLookupModel(t *testing.T) {
	checkModel(t, form{keyless: true, lookup: true, distinct: true, ranked: true})
}

type form struct{ keyless, ranked, lookup, distinct, throttled bool }

// open makes the ferry of m.
func (m *machine) open(f form) {
	m.keyless, m.ranked, m.lookup, m.distinct = f.keyless, f.ranked, f.lookup, f.distinct
	weight := func(id int) int { return m.parcel(id).weight }
	rank := func(id int) int64 { return m.parcel(id).rank }

	if f.keyless || f.lookup {
		m.cfg.Values = ferry.NoValues
	}

	if f.lookup {
		lookup := ferry.Lookup(m.cfg, m.lookUp).WithWeight(weight)
		if f.ranked {
			lookup.WithRank(rank)
		}
		if f.distinct {
			lookup.CountDistinct()
		}
		m.f = lookupSubject{keylessSubject[ferry.Found[int]]{lookup}}
		return
	}

	if f.keyless {
		keyless := ferry.Keyless(m.cfg, func(ctx context.Context, inputs []int) ([]int, error) {
			return m.call(ctx, onlyKey, inputs)
		}).WithWeight(weight)
		if f.ranked {
			keyless.WithRank(rank)
		}
		m.f = keylessSubject[int]{keyless}
		return
	}

	perKey := ferry.PerKeyWeighed(lanedefaults.ForAnyStore(m.cfg), func(id int) string { return m.parcel(id).key }, weight, m.call)
	if f.ranked {
		perKey.WithRank(rank)
	}
	m.f = perKey
}

func checkModel(t *testing.T, f form) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		cfg := drawConfig(t)
		if f.throttled && rapid.Bool().Draw(t, "default slots") {
			cfg.MaxInFlight = 0
		}
		rapid.SyncTest(t, func(t *rapid.T) {
			m := &machine{model: model{cfg: cfg, lanes: map[string]*modelLane{}, refused: map[ferry.Bound]uint64{}, now: time.Now()}}
			m.open(f)
			m.defaultSlots = cfg.MaxInFlight == 0
			m.cfg.MaxInFlight = cmp.Or(cfg.MaxInFlight, 64)
			defer m.release()
			actions := map[string]func(*rapid.T){
				"": func(t *rapid.T) {
					m.check(t)
					m.pass(t, time.Microsecond) // So that no two actions happen at the same instant.
				},
				"leave": m.leave, "flush": m.flush, "close": m.close, "abort": m.abort, "pause": m.pause, "nest": m.nest,
				"pass": func(t *rapid.T) {
					m.pass(t, time.Duration(rapid.IntRange(1, 6).Draw(t, "ms"))*time.Millisecond)
				},
			}
			for i := range 3 { // Equally likely each, so what should happen more often is there more often.
				actions[fmt.Sprint("submit", i)] = m.submit
				actions[fmt.Sprint("complete", i)] = m.complete
			}
			if f.throttled {
				maps.Copy(actions, m.throttleActions())
			}
			t.Repeat(actions)
		})
	})
}
