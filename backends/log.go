package backends

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
)

// At is an entry of a [Log], with its identity and its place: the first entry of a key is at 0.
type At[ID comparable, T any] struct {
	Pos   int64
	ID    ID
	Entry T
	// Trimmed says that the store has removed the entry, and kept its place and its identity. Entry
	// is the zero value then.
	Trimmed bool
}

// Mark says how far a view of a log has come.
type Mark struct {
	// View is the name of the view.
	View string
	// Shown is the number of entries, from the first, that the view shows, apart from those that it
	// has left out. It never falls.
	Shown int64
	// First is where the view begins: that of the log when the view was registered. Entries before
	// it had been trimmed, so the view never gets them, and Shown counts them all the same.
	First int64
	// Left is the number of entries that the view has left out: see [LogStore].Left.
	Left int
	// Behind reports whether the log has entries that the view does not show, also if all of them
	// are parked.
	Behind bool
	// Fence is the mark's own: a commit does not change it, and a move of another view's mark
	// neither.
	Fence Fence
	// Stall is the last recorded reason why the view cannot get past the offset Shown. It is empty
	// if there is none, and as soon as Shown changes.
	Stall string
}

// Left is an entry that a view has left out, because its row was refused for good.
type Left struct {
	Pos int64
	Refusal
}

// Move says what a projection has done since it read a mark.
type Move struct {
	// Shown is that of the next mark.
	Shown int64
	// Left are the entries before Shown that the view leaves out from now on. One that it has left
	// out already replaces what is known of it.
	Left []Left
	// Done are the places of entries that were left out, and are in the view now. Others are
	// ignored.
	Done []int64
	// Stall, unless it is empty, becomes the Stall of the next mark.
	Stall string
	// Age is the longest that the entries from Shown on can have waited. The store lowers the age of
	// the key (see [Lag]) to it, and never raises it.
	Age time.Duration
}

// KeepAge is the Age of a [Move] that leaves the age of the key unchanged.
const KeepAge = 100 * 365 * 24 * time.Hour

// StallAfter returns the Stall of the mark that results from applying m to read. It is for stores.
func (m Move) StallAfter(read Mark) string {
	if m.Stall == "" && m.Shown == read.Shown {
		return read.Stall
	}
	return m.Stall
}

// Check returns why a view with the mark read cannot make this move. It is for stores.
func (m Move) Check(read Mark) error {
	if m.Shown < read.Shown {
		return fmt.Errorf("%w: the view %q shows %d entries, and cannot go back to %d", ErrInvalid, read.View, read.Shown, m.Shown)
	}
	for _, left := range m.Left {
		if left.Pos < 0 || left.Pos >= m.Shown {
			return fmt.Errorf("%w: the view %q shows %d entries, and cannot leave out the one at place %d", ErrInvalid, read.View, m.Shown, left.Pos)
		}
	}
	return nil
}

// Log is what a store keeps for one key of which the entries are not read and written as a whole,
// as a call sees it: the state that they have led to, how many there are, and what the store knows
// of the inputs of the call. So a call costs what its batch costs, however many entries there are.
//
// The zero Log is that of a key that the store does not hold. A Log is immutable and may be used
// concurrently.
type Log[S any, ID comparable, T any] struct {
	// State is what the entries have led to. It is read and written as a whole: keep it small.
	State S
	// Len is the number of entries, those that this call has added included.
	Len int64
	// First is the place of the first entry that the store still has: those before it were trimmed.
	// It is below Len. A store that never trims leaves it at 0, and others set it on what [NewLog]
	// returns.
	First int64
	// Fence is the store's.
	Fence Fence
	// Marks are those of all registered views.
	Marks []Mark

	known map[ID]*At[ID, T] // nil for an identity that was asked for and is not in the log
	added *batch[ID, T]
	n     int // so many of added are in this log
}

// batch is the entries that a call has added, in their order. Logs that follow one another share
// it.
type batch[ID comparable, T any] struct {
	mu      sync.Mutex
	entries []At[ID, T] // guarded by mu
	places  map[ID]int  // guarded by mu; in entries
}

// NewLog returns a log as a store has read it. asked are the identities that the call asked for,
// and found those of their entries that the log holds. It is for stores.
func NewLog[S any, ID comparable, T any](state S, length int64, fence Fence, marks []Mark, asked []ID, found []At[ID, T]) Log[S, ID, T] {
	l := Log[S, ID, T]{State: state, Len: length, Fence: fence, Marks: marks, known: make(map[ID]*At[ID, T], len(asked))}
	for _, id := range asked {
		l.known[id] = nil
	}
	for i := range found {
		l.known[found[i].ID] = &found[i]
	}
	return l
}

// Find returns the entry with this identity, if the log holds it or the call has added it. It
// panics if the call did not ask for id when it read a log that has entries: see
// fold.FoldWrite.For.
func (l Log[S, ID, T]) Find(id ID) (At[ID, T], bool) {
	if l.n > 0 {
		l.added.mu.Lock()
		defer l.added.mu.Unlock()
		if i, ok := l.added.places[id]; ok && i < l.n {
			return l.added.entries[i], true
		}
	}
	found, asked := l.known[id]
	if !asked && l.Len > int64(l.n) {
		panic(fmt.Sprintf("backends: Log.Find: nobody has asked the store for %v: give the fold ReadFor, by FoldWrite.For, and Refs for identities of other inputs", failure.Quote(id)))
	}
	if found == nil {
		return At[ID, T]{}, false
	}
	return *found, true
}

// Append returns the log with one more entry, at the place Len, and next as its state. l stays as
// it is.
func (l Log[S, ID, T]) Append(id ID, entry T, next S) Log[S, ID, T] {
	if l.added == nil {
		l.added = &batch[ID, T]{places: map[ID]int{}}
	}
	l.added.mu.Lock()
	defer l.added.mu.Unlock()
	if l.n < len(l.added.entries) { // Another log has gone on from here: this one needs a batch of its own.
		l.added = l.added.fork(l.n)
	}
	l.added.entries = append(l.added.entries, At[ID, T]{Pos: l.Len, ID: id, Entry: entry})
	if _, ok := l.added.places[id]; !ok {
		l.added.places[id] = l.n
	}
	l.n++
	l.Len++
	l.State = next
	return l
}

// fork returns a batch of the first n entries. b.mu is held.
func (b *batch[ID, T]) fork(n int) *batch[ID, T] {
	fork := &batch[ID, T]{entries: slices.Clone(b.entries[:n]), places: make(map[ID]int, n)}
	for i, at := range slices.Backward(fork.entries) {
		fork.places[at.ID] = i
	}
	return fork
}

// Added returns the entries that the call has added since it read the log, in their order. Do not
// change them.
func (l Log[S, ID, T]) Added() []At[ID, T] {
	if l.n == 0 {
		return nil
	}
	l.added.mu.Lock()
	defer l.added.mu.Unlock()
	return l.added.entries[:l.n:l.n]
}

// AddedTo returns the entries that were added to read, the log that a commit is to replace. Its
// error is the cause of a refusal: nothing was added to read, or an identity for the second time.
// It is for stores.
func (l Log[S, ID, T]) AddedTo(read Log[S, ID, T]) ([]At[ID, T], error) {
	before, all := read.Added(), l.Added() // A log that a commit has returned still has what it added.
	same := func(a, b At[ID, T]) bool { return a.ID == b.ID }
	n := len(before)
	if len(all) <= n || all[n].Pos != read.Len || !slices.EqualFunc(before, all[:n], same) {
		return nil, fmt.Errorf("%w: no entries were added to the log that was read", ErrInvalid)
	}
	l.added.mu.Lock()
	defer l.added.mu.Unlock()
	for i, at := range all[n:] {
		if l.added.places[at.ID] != n+i {
			return nil, ErrCommitted
		}
	}
	return all[n:], nil
}

// Own returns the entries of those inputs of the call that the log holds: those that it held
// before, and those that the call has added, in no order.
func (l Log[S, ID, T]) Own() []At[ID, T] {
	own := slices.Clone(l.Added())
	for _, at := range l.known {
		if at != nil {
			own = append(own, *at)
		}
	}
	return own
}

// Stored returns the log as it is after its commit. It is for stores.
func (l Log[S, ID, T]) Stored(fence Fence, marks []Mark) Log[S, ID, T] {
	l.Fence, l.Marks = fence, marks
	return l
}

// Mark returns the mark of a view, and whether there is one: the store may not know the view.
func (l Log[S, ID, T]) Mark(view string) (Mark, bool) {
	for _, m := range l.Marks {
		if m.View == view {
			return m, true
		}
	}
	return Mark{}, false
}

// LogStep makes the step of a fold on logs. step folds an input into the state, and returns the
// next state, the entry to be kept at the place pos, and the answer to the input; or accepted false
// if it rejects the input, of which nothing is kept then. For an input whose entry is in the log,
// replay returns the answer instead, so there is no replay to look for. If the entry was trimmed,
// its place is all that is left to answer with: see [At].
//
// A rejection is not final: a retry, or a delayed commit of an earlier attempt, may still accept the
// input. To make it final, accept the input with an entry that records the rejection. Also, only
// IDs are compared: a different input under a used ID, even the empty one, gets the first input's
// result. Package goferry handles both.
func LogStep[S, I, T, O any, ID comparable](
	id func(input I) ID,
	step func(state S, input I, pos int64) (next S, entry T, output O, accepted bool),
	replay func(At[ID, T]) O,
) func(Log[S, ID, T], I) (Log[S, ID, T], O, bool) {
	return func(log Log[S, ID, T], input I) (Log[S, ID, T], O, bool) {
		identity := id(input)
		if at, ok := log.Find(identity); ok {
			return log, replay(at), false
		}
		next, entry, output, accepted := step(log.State, input, log.Len)
		if !accepted {
			return log, output, false
		}
		return log.Append(identity, entry, next), output, true
	}
}

// LogStore keeps logs. Its methods may be called by any number of goroutines, and those of durable
// stores by any number of processes. They return soon after their context ends. Their errors are
// [*Error]s.
type LogStore[K comparable, S any, ID comparable, T any] interface {
	// Read returns the log of key, the zero Log if there is none.
	Read(ctx context.Context, key K) (Log[S, ID, T], error)

	// ReadFor is Read with those entries of ids that the log holds. Log and entries are those of
	// one moment: otherwise an entry could be missed, and appended twice.
	ReadFor(ctx context.Context, key K, ids []ID) (Log[S, ID, T], error)

	// Commit stores what next has added to read, and its state, if the store still holds the log
	// that was read, and returns the log as stored, with its new fence and its marks. It refuses,
	// for good and with nothing written, an identity that the log holds already, and a next that
	// has added nothing: no view would learn of it. It marks every view of the key as behind, and
	// moves none.
	Commit(ctx context.Context, key K, read, next Log[S, ID, T]) (Log[S, ID, T], error)

	// Entries yields the entries of key from the place from to before the place to, in their order.
	// Entries never change. It reads page by page, and holds nothing of the store while it yields.
	// It begins at the First of the log if from is before that. If the log is trimmed beyond the
	// next entry meanwhile, it yields an [ErrConflict], and ends.
	Entries(ctx context.Context, key K, from, to int64) iter.Seq2[At[ID, T], error]

	// Move stores what a projection has done, if the store still holds the mark that was read, and
	// returns the next mark, with its new fence. That is behind unless it shows every entry of the
	// log and has left out none. What [Move.Check] returns is refused for good, and a Shown beyond
	// the log. Entries that were trimmed cannot be left out any more, and are ignored.
	Move(ctx context.Context, key K, read Mark, move Move) (Mark, error)

	// Left returns the entries of key that view has left out, in their order.
	Left(ctx context.Context, key K, view string) ([]Left, error)

	// Behind lists the keys of which view is behind: all that were before the call and still are,
	// in no order that a caller may rely on. It leaves out those of which view lacks only entries
	// that are parked.
	Behind(ctx context.Context, view string) iter.Seq2[K, error]

	// Lag returns how late view is, and of how many keys it lacks only entries that are parked.
	// Keys that an unfinished Register has not reached count as pending since it began.
	Lag(ctx context.Context, view string) (Lag, error)

	// Register has the store keep a mark of view for every key from now on, whoever commits to it.
	// A key that it holds already is marked as behind, from the first entry that the store still
	// has. Registering again does nothing.
	Register(ctx context.Context, view string) error
}
