package memory

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/unshare"
)

var _ backends.LogStore[string, int, string, int] = (*LogStore[string, int, string, int])(nil)

// LogStore keeps logs with states S and entries T. Make one with [NewLog] or [NewLogOf].
type LogStore[K comparable, S any, ID comparable, T any] struct {
	mu    sync.Mutex
	logs  map[K]*log[S, ID, T] // guarded by mu
	views []string             // guarded by mu
	fence backends.Fence       // guarded by mu; the last one given out, to whichever log or mark

	registering map[string]time.Time // guarded by mu; views that some logs have no mark of yet, and since when
}

// log is what the store holds for a key. The entry at offset n is entries[n-first], so a trim changes no
// offset. An ID stays in places when its entry is trimmed, until it is forgotten. LogStore.mu guards it.
type log[S any, ID comparable, T any] struct {
	state   S
	fence   backends.Fence
	first   int64                              // so many were trimmed
	entries []backends.At[ID, T]               // those that are left
	places  map[ID]int64                       // of all entries
	marks   []backends.Mark                    // at most one for each view
	left    map[string]map[int64]backends.Left // by view and place
	since   map[string]time.Time               // by view: what its age is counted from
}

func (l *log[S, ID, T]) length() int64 { return l.first + int64(len(l.entries)) }

// mark returns the mark of a view, nil if there is none.
func (l *log[S, ID, T]) mark(view string) *backends.Mark {
	for i := range l.marks {
		if l.marks[i].View == view {
			return &l.marks[i]
		}
	}
	return nil
}

// NewLog makes an empty store.
func NewLog[K comparable, S any, ID comparable, T any]() *LogStore[K, S, ID, T] {
	return &LogStore[K, S, ID, T]{logs: map[K]*log[S, ID, T]{}, registering: map[string]time.Time{}}
}

// NewLogOf is [NewLog] with the type parameters of Store, a [backends.LogStore]: the type that the
// functions of a pipeline are written for.
func NewLogOf[Store backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any]() *LogStore[K, S, ID, T] {
	return NewLog[K, S, ID, T]()
}

// Read returns the log of key, the zero Log if there is none.
func (s *LogStore[K, S, ID, T]) Read(ctx context.Context, key K) (backends.Log[S, ID, T], error) {
	return s.ReadFor(ctx, key, nil)
}

// ReadFor is Read that atomically also fetches the entries with the given IDs.
func (s *LogStore[K, S, ID, T]) ReadFor(ctx context.Context, key K, ids []ID) (none backends.Log[S, ID, T], err error) {
	if err := backends.Ended(ctx, "read", key); err != nil {
		return none, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.logs[key]
	if held == nil {
		return none, nil
	}
	var found []backends.At[ID, T]
	for _, id := range ids {
		if pos, ok := held.places[id]; ok && pos < held.first {
			found = append(found, backends.At[ID, T]{Pos: pos, ID: id, Trimmed: true})
		} else if ok {
			found = append(found, held.entries[pos-held.first])
		}
	}
	read := backends.NewLog(held.state, held.length(), held.fence, slices.Clone(held.marks), ids, found)
	read.First = held.first
	return read, nil
}

// Commit stores the state of next and the entries that it appends to read, if the store still holds
// read. It returns the log as stored, with its new fence and its checkpoints.
func (s *LogStore[K, S, ID, T]) Commit(ctx context.Context, key K, read, next backends.Log[S, ID, T]) (none backends.Log[S, ID, T], err error) {
	entries, err := next.AddedTo(read)
	if err != nil || ctx.Err() != nil { // Passing key as an interface value allocates.
		return none, cmp.Or(backends.Ended(ctx, "commit", key), refusedFor("commit", key, err))
	}
	if key != key {
		return none, &backends.Error{Op: "commit", Key: key, Class: backends.ErrRefused, Err: errUnfindable}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.logs[key]
	if held == nil {
		held = &log[S, ID, T]{places: map[ID]int64{}, left: map[string]map[int64]backends.Left{}, since: map[string]time.Time{}}
		for _, view := range s.views {
			held.marks = append(held.marks, backends.Mark{View: view, Fence: s.next()})
		}
	}
	if held.fence != read.Fence {
		return none, conflict("commit", key)
	}
	for _, at := range entries {
		if _, ok := held.places[at.ID]; ok {
			return none, refusedFor("commit", key, backends.ErrCommitted)
		}
	}
	for i, mark := range held.marks {
		if !mark.Behind || held.parked(mark) {
			held.marks[i].Behind, held.since[mark.View] = true, time.Now()
		}
	}
	for _, at := range entries {
		held.places[at.ID] = at.Pos
		held.entries = append(held.entries, at)
	}
	held.state, held.fence = next.State, s.next()
	if read.Fence == 0 {
		s.logs[unshare.Copy(key)] = held
	}
	return next.Stored(held.fence, slices.Clone(held.marks)), nil
}

// next returns a new fence. s.mu is held.
func (s *LogStore[K, S, ID, T]) next() backends.Fence {
	s.fence++
	return s.fence
}

func refusedFor(op string, key any, cause error) error {
	if cause == nil {
		return nil
	}
	return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: cause}
}

// Entries yields the entries of key at offsets [from, to), in order, starting no earlier than the
// first untrimmed one.
func (s *LogStore[K, S, ID, T]) Entries(ctx context.Context, key K, from, to int64) iter.Seq2[backends.At[ID, T], error] {
	return func(yield func(backends.At[ID, T], error) bool) {
		if err := backends.Ended(ctx, "entries", key); err != nil {
			yield(backends.At[ID, T]{}, err)
			return
		}
		for _, at := range s.entries(key, from, to) {
			if !yield(at, nil) {
				return
			}
		}
	}
}

// entries returns a part of the log that never changes, so that it can be read without the lock.
func (s *LogStore[K, S, ID, T]) entries(key K, from, to int64) []backends.At[ID, T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.logs[key]
	if held == nil {
		return nil
	}
	to = min(max(to, held.first), held.length())
	return held.entries[min(max(from, held.first), to)-held.first : to-held.first]
}

// Move advances the checkpoint if the store still holds read, and returns the new checkpoint with
// its new fence.
func (s *LogStore[K, S, ID, T]) Move(ctx context.Context, key K, read backends.Mark, move backends.Move) (none backends.Mark, err error) {
	err = move.Check(read)
	if err != nil || ctx.Err() != nil { // Passing key as an interface value allocates.
		return none, cmp.Or(backends.Ended(ctx, "move", key), refusedFor("move", key, err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.logs[key]
	if held == nil {
		return none, conflict("move", key)
	}
	mark := held.mark(read.View)
	switch {
	case mark == nil || mark.Fence != read.Fence:
		return none, conflict("move", key)
	case move.Shown > held.length():
		return none, refusedFor("move", key, fmt.Errorf("%w: checkpoint %d is past the end of the log", backends.ErrInvalid, move.Shown))
	}
	s.move(held, mark, move)
	return *mark, nil
}

// move is Move for a mark that is there. s.mu is held.
func (s *LogStore[K, S, ID, T]) move(held *log[S, ID, T], mark *backends.Mark, move backends.Move) {
	if !held.waits(mark.View) && move.Age < time.Since(held.since[mark.View]) {
		held.since[mark.View] = time.Now().Add(-move.Age)
	}
	mark.Stall = move.StallAfter(*mark)
	mark.Shown, mark.Left, mark.Fence = move.Shown, held.leave(mark.View, move), s.next()
	mark.Behind = mark.Shown < held.length() || mark.Left > 0
}

// leave notes which entries a view has left out, and returns how many there are now.
func (l *log[S, ID, T]) leave(view string, move backends.Move) int {
	for _, pos := range move.Done {
		delete(l.left[view], pos)
	}
	if l.left[view] == nil && len(move.Left) > 0 {
		l.left[view] = map[int64]backends.Left{}
	}
	for _, left := range move.Left {
		if left.Pos >= l.first {
			left.Since = left.Since.Truncate(time.Millisecond)
			l.left[view][left.Pos] = left
		}
	}
	return len(l.left[view])
}

// Left returns the entries of key that view has skipped, in order.
func (s *LogStore[K, S, ID, T]) Left(ctx context.Context, key K, view string) ([]backends.Left, error) {
	if err := backends.Ended(ctx, "left", key); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.logs[key]
	if held == nil {
		return nil, nil
	}
	return slices.SortedFunc(maps.Values(held.left[view]), func(a, b backends.Left) int { return cmp.Compare(a.Pos, b.Pos) }), nil
}

// Behind yields the keys that are pending in view when iteration starts, in no particular order. It
// omits keys whose only unprojected entries are parked.
func (s *LogStore[K, S, ID, T]) Behind(ctx context.Context, view string) iter.Seq2[K, error] {
	return list(ctx, func() (keys []K) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.finishRegistration(view)
		for key, held := range s.logs {
			if mark := held.mark(view); mark != nil && mark.Behind && !held.parked(*mark) {
				keys = append(keys, key)
			}
		}
		return keys
	})
}

// Keys yields the keys of the logs that exist when iteration starts, in no particular order.
func (s *LogStore[K, S, ID, T]) Keys(ctx context.Context) iter.Seq2[K, error] {
	return list(ctx, func() []K {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Collect(maps.Keys(s.logs))
	})
}

// Progress returns the number of logs, and how many have entries that view has not projected.
func (s *LogStore[K, S, ID, T]) Progress(ctx context.Context, view string) (behind, logs int64, err error) {
	if err := backends.Ended(ctx, "progress", nil); err != nil {
		return 0, 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, held := range s.logs {
		if !slices.ContainsFunc(held.marks, func(m backends.Mark) bool { return m.View == view && !m.Behind }) {
			behind++
		}
	}
	return behind, int64(len(s.logs)), nil
}

// Lag returns how far view is behind, and how many logs have a parked entry.
func (s *LogStore[K, S, ID, T]) Lag(ctx context.Context, view string) (backends.Lag, error) {
	if err := backends.Ended(ctx, "lag", nil); err != nil {
		return backends.Lag{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finishRegistration(view)
	var parked, entries int64
	var times []time.Time
	for _, held := range s.logs {
		if held.hasParked(view) {
			parked++
		}
		if mark := held.mark(view); mark != nil && mark.Behind && !held.parked(*mark) {
			times = append(times, held.since[view])
			entries += held.length() - mark.Shown + int64(mark.Left)
		}
	}
	lag := lagOf(slices.Values(times))
	lag.Parked, lag.Entries = parked, entries
	return lag, nil
}

// Drop unregisters view and deletes its checkpoints and skipped entries. If it is registered again,
// it is a new view.
func (s *LogStore[K, S, ID, T]) Drop(ctx context.Context, view string) error {
	if err := backends.Ended(ctx, "drop", nil); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.views = slices.DeleteFunc(s.views, func(name string) bool { return name == view })
	delete(s.registering, view)
	for _, held := range s.logs {
		held.marks = slices.DeleteFunc(held.marks, func(m backends.Mark) bool { return m.View == view })
		delete(held.left, view)
		delete(held.since, view)
	}
	return nil
}

// Trim removes the entries of key at offsets below before. It keeps the state, the last entry, and
// all offsets and IDs, so duplicates are still detected.
//
// Trim stops at an entry that a registered view has not projected, with a [backends.ErrHeldUp] that
// names the view. Even then it returns the offset of the first remaining entry.
func (s *LogStore[K, S, ID, T]) Trim(ctx context.Context, key K, before int64) (first int64, err error) {
	if err := backends.Ended(ctx, "trim", key); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.logs[key]
	if held == nil {
		return 0, nil
	}
	for view := range s.registering {
		s.addMark(held, view)
	}
	until := min(before, held.length()-1)
	for _, m := range held.marks {
		lacks := m.Shown
		for pos := range held.left[m.View] {
			lacks = min(lacks, pos)
		}
		if lacks < until {
			until, err = lacks, refusedFor("trim", key, fmt.Errorf("%w: %q lacks the entry at %d", backends.ErrHeldUp, m.View, lacks))
		}
	}
	if until > held.first {
		held.entries = slices.Clone(held.entries[until-held.first:]) // Entries yields the old ones, perhaps.
		held.first = until
	}
	return held.first, err
}

// Forget removes these IDs from the log of key, if their entries are trimmed. They may then be
// committed again.
func (s *LogStore[K, S, ID, T]) Forget(key K, ids ...ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if held := s.logs[key]; held != nil && held.places[id] < held.first {
			delete(held.places, id)
		}
	}
}

// Delete removes the log of key and its checkpoints, if the store still holds read. It fails with
// [backends.ErrConflict] otherwise, or if read is the zero Log.
//
// Rows in views remain. The IDs are forgotten, so a resubmitted entry starts a new log. Delete a
// log only once clients have stopped submitting to its key.
func (s *LogStore[K, S, ID, T]) Delete(ctx context.Context, key K, read backends.Log[S, ID, T]) error {
	if err := backends.Ended(ctx, "delete", key); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if held := s.logs[key]; held == nil || held.fence != read.Fence {
		return conflict("delete", key)
	}
	delete(s.logs, key)
	return nil
}
