package durable

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/undecoded"
)

// StoredLog is a log as an engine keeps it: without its entries, but for those that were asked for.
// Its fence is 0 for a key that the engine does not hold.
type StoredLog struct {
	Fence      backends.Fence
	First, Len int64
	State      []byte
	Marks      []backends.Mark
	Found      []StoredEntry
	Contended  bool // Writers are taking turns on the key: see [TurnEngine].
}

// StoredEntry is an entry as an engine keeps it.
type StoredEntry struct {
	Pos     int64
	ID      string
	Body    []byte
	Trimmed bool // There is no body any more. It is set for what ReadLog finds.
}

// LogEngine is a database that keeps logs. What is said of [Engine] holds for it.
type LogEngine interface {
	// ReadLog returns the log of key, with those entries of ids that it holds, all of one moment.
	ReadLog(ctx context.Context, key string, ids []string) (StoredLog, error)

	// CommitLog stores state and added, of which there is at least one, if the log of key has this
	// fence, which is 0 for a key that the engine does not hold. The places of added go on where
	// the log with this fence ends. It marks every view of the key as behind, and makes the marks
	// of a new key for every registered view, whatever this process knows of them. It returns the
	// new fence and the marks. If an identity is there already it writes nothing, and its error is
	// a [backends.ErrCommitted].
	//
	// It costs what added costs, however many entries there are.
	CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []StoredEntry) (backends.Fence, []backends.Mark, error)

	// Entries returns the entries of key from the place from on, in their order: at most a page,
	// and none that was trimmed, or is at or after to.
	Entries(ctx context.Context, key string, from, to int64) ([]StoredEntry, error)

	// MoveMark is [backends.LogStore].Move for a move that [backends.Move.Check] has passed. The
	// Shown of the move is compared with the length of the log while no commit to the key can come
	// between. If the log has fewer entries than that, the error is a [backends.ErrInvalid].
	//
	// No mark gets a fence that one of the same key and view has had, also not after Drop or
	// DeleteLog: a move that was read before could pass for a current one.
	//
	// A mark that lacks only entries that are parked is behind, and is parked itself until a commit
	// comes: ListBehind and Lag.Pending tell it from the others.
	MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error)

	// Left returns the entries of key that view has left out, in their order.
	Left(ctx context.Context, key, view string) ([]backends.Left, error)

	// ListBehind is List for the keys of which a view is behind: those whose mark is parked, or the
	// others.
	ListBehind(ctx context.Context, view string, parked bool, from string) (keys []string, next string, err error)

	// ListLogs is List for the keys of all logs.
	ListLogs(ctx context.Context, from string) (keys []string, next string, err error)

	// Register makes marks of view for all keys, now and from now on. They begin where the logs
	// begin.
	Register(ctx context.Context, view string) error

	// Progress returns how many logs there are, and how many of them have no mark of view, or one
	// that is behind.
	Progress(ctx context.Context, view string) (behind, logs int64, err error)

	// LagOf is Lag for the marks of a view that are behind. A move lowers their age to its Age,
	// unless the view had left out entries before that are not parked. Logs that an unfinished
	// Register has not reached count as pending since it began. Lag.Parked counts every mark with a
	// parked entry, pending or not.
	LagOf(ctx context.Context, view string) (backends.Lag, error)

	// Drop makes the view unknown first, so that nobody makes new marks of it, and then deletes its
	// marks and what it has left out, page by page. If an earlier Drop was interrupted, it does the
	// rest of that too.
	Drop(ctx context.Context, view string) error

	// TrimLog removes the bodies of the entries of key before a place, page by page. It leaves the
	// last entry, and stops before the first that a registered view lacks: one that is beyond its
	// mark, or that it has left out, and any entry while the view has no mark yet. Between the look
	// at the views and the removal no view gets registered, and no mark of the key moves.
	//
	// It returns where the log begins then, and the name of the view that lacks this entry, if it
	// was to be removed too.
	TrimLog(ctx context.Context, key string, before int64) (first int64, lacking string, err error)

	// DeleteLog removes the log of key if it has this fence, which is not 0, and fails with
	// [backends.ErrConflict] otherwise. It takes the log away from the key first, with its marks,
	// and then deletes the entries page by page: an error that comes then is a
	// [backends.ErrUnknown]. If an earlier DeleteLog was interrupted, it does the rest of that too,
	// also after a conflict.
	DeleteLog(ctx context.Context, key string, fence backends.Fence) error
}

// Kind is what a database keeps under one name: records, and logs.
type Kind interface {
	Engine
	LogEngine
}

var _ backends.LogStore[string, int, string, int] = (*LogStore[string, int, string, int])(nil)

// LogStore keeps logs with states S and entries T. Make one with [NewLog] or [NewLogOf]. It is
// immutable.
type LogStore[K comparable, S any, ID comparable, T any] struct {
	engine  LogEngine
	keys    codec.Codec[K, string]
	ids     codec.Codec[ID, string]
	states  codec.Codec[S, []byte]
	entries codec.Codec[T, []byte]
}

// NewLog makes a store on engine, the logs of one kind in a database:
//
//	store := durable.NewLog[string, Account, string, Posting](db.Kind("accounts"))
//
// Keys and identities are stored as text and states and entries as JSON: see [codec.Text] and
// [codec.JSON]. NewLog panics if engine is nil, and if these do not take a type; [NewLogWith] has
// codecs for those.
func NewLog[K comparable, S any, ID comparable, T any](engine LogEngine) *LogStore[K, S, ID, T] {
	return NewLogWith(engine, LogCodecs[K, S, ID, T]{})
}

// NewLogOf is [NewLog] with the type parameters of Store, a [backends.LogStore]: the type that the
// functions of a pipeline are written for.
func NewLogOf[Store backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](engine LogEngine) *LogStore[K, S, ID, T] {
	return NewLog[K, S, ID, T](engine)
}

// LogCodecs say how a [LogStore] keeps what it is given. Those left out are the default.
type LogCodecs[K comparable, S any, ID comparable, T any] struct {
	// Keys and IDs are [codec.Text] by default. They are always [codec.Checked].
	Keys codec.Codec[K, string]
	IDs  codec.Codec[ID, string]
	// States and Entries are [codec.JSON] by default.
	States  codec.Codec[S, []byte]
	Entries codec.Codec[T, []byte]

	_ struct{}
}

// NewLogWith is [NewLog] for keys, identities, states and entries that are stored otherwise.
func NewLogWith[K comparable, S any, ID comparable, T any](engine LogEngine, codecs LogCodecs[K, S, ID, T]) *LogStore[K, S, ID, T] {
	if engine == nil {
		panic("durable: engine is nil")
	}
	return &LogStore[K, S, ID, T]{
		engine:  engine,
		keys:    codec.Checked(orDefault("Keys", codecs.Keys, codec.Text[K])),
		ids:     codec.Checked(orDefault("IDs", codecs.IDs, codec.Text[ID])),
		states:  orDefault("States", codecs.States, codec.JSON[S]),
		entries: orDefault("Entries", codecs.Entries, codec.JSON[T]),
	}
}

// Read returns the log of key, the zero Log if there is none.
func (s *LogStore[K, S, ID, T]) Read(ctx context.Context, key K) (backends.Log[S, ID, T], error) {
	return s.ReadFor(ctx, key, nil)
}

// ReadFor is Read with those entries of ids that the log holds, all of one moment.
func (s *LogStore[K, S, ID, T]) ReadFor(ctx context.Context, key K, ids []ID) (none backends.Log[S, ID, T], err error) {
	text, err := begin(ctx, "read", s.keys, key)
	if err != nil {
		return none, err
	}
	texts := make([]string, len(ids))
	for i, id := range ids {
		if texts[i], err = encode(s.ids, func() ID { return id }); err != nil {
			return none, refused("read", key, err)
		}
	}
	var stored StoredLog
	readInTurn(ctx, s.engine, text, func() bool {
		stored, err = s.engine.ReadLog(ctx, text, texts)
		return stored.Contended
	})
	if err != nil || stored.Fence == 0 {
		return none, named(ctx, "read", key, err)
	}
	state, err := s.states.Decode(stored.State)
	if err != nil {
		return none, undecodable("read", key, &undecoded.StateError{Err: err, Len: stored.Len, Marks: stored.Marks})
	}
	found := make([]backends.At[ID, T], len(stored.Found))
	for i, entry := range stored.Found {
		if found[i], err = s.decode(entry); err != nil {
			return none, undecodable("read", key, err)
		}
	}
	log := backends.NewLog(state, stored.Len, stored.Fence, stored.Marks, ids, found)
	log.First = stored.First
	return log, nil
}

// Commit stores what next has added to read, and its state, if the store still holds the log that
// was read, and returns the log as stored, with its new fence and its marks. An identity that the
// log holds already is refused for good, with a [backends.ErrCommitted] and nothing written.
func (s *LogStore[K, S, ID, T]) Commit(ctx context.Context, key K, read, next backends.Log[S, ID, T]) (backends.Log[S, ID, T], error) {
	return s.commit(ctx, key, read, next, s.engine.CommitLog)
}

// commit is Commit with what stores a log.
func (s *LogStore[K, S, ID, T]) commit(
	ctx context.Context, key K, read, next backends.Log[S, ID, T],
	store func(ctx context.Context, key string, fence backends.Fence, state []byte, added []StoredEntry) (backends.Fence, []backends.Mark, error),
) (none backends.Log[S, ID, T], err error) {
	text, err := begin(ctx, "commit", s.keys, key)
	if err != nil {
		return none, err
	}
	state, added, err := s.encode(read, next)
	if err != nil {
		return none, refused("commit", key, err)
	}
	fence, marks, err := store(ctx, text, read.Fence, state, added)
	if err != nil {
		return none, named(ctx, "commit", key, err)
	}
	return next.Stored(fence, marks), nil
}

// encode returns what a commit has to store.
func (s *LogStore[K, S, ID, T]) encode(read, next backends.Log[S, ID, T]) (state []byte, added []StoredEntry, err error) {
	entries, err := next.AddedTo(read)
	if err != nil {
		return nil, nil, err
	}
	added = make([]StoredEntry, len(entries))
	for i, at := range entries {
		added[i].Pos = at.Pos
		if added[i].ID, err = encode(s.ids, func() ID { return at.ID }); err != nil {
			return nil, nil, err
		}
		if added[i].Body, err = blob(s.entries, func() T { return at.Entry }); err != nil {
			return nil, nil, err
		}
	}
	state, err = blob(s.states, func() S { return next.State })
	return state, added, err
}

func (s *LogStore[K, S, ID, T]) decode(stored StoredEntry) (at backends.At[ID, T], err error) {
	at.Pos, at.Trimmed = stored.Pos, stored.Trimmed
	if at.ID, err = s.ids.Decode(stored.ID); err != nil || at.Trimmed {
		return at, err
	}
	at.Entry, err = s.entries.Decode(stored.Body)
	return at, err
}

// Entries yields the entries of key from the place from to before the place to, in their order. It
// reads page by page, and holds nothing of the database while it yields. An error is the last that
// it yields. It begins where the log begins, if that is after from, and fails with
// [backends.ErrConflict] if the log is trimmed beyond the next entry meanwhile.
func (s *LogStore[K, S, ID, T]) Entries(ctx context.Context, key K, from, to int64) iter.Seq2[backends.At[ID, T], error] {
	return func(yield func(backends.At[ID, T], error) bool) {
		from = max(from, 0)
		for next := from; next < to; {
			page, err := s.page(ctx, key, next, to)
			if len(page) > 0 && page[0].Pos > next && next > from {
				page, err = nil, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict, Err: errTrimmed}
			}
			for _, at := range page {
				if !yield(at, nil) {
					return
				}
			}
			if err != nil {
				yield(backends.At[ID, T]{}, err)
			}
			if err != nil || len(page) == 0 {
				return
			}
			next = page[len(page)-1].Pos + 1
		}
	}
}

var errTrimmed = errors.New("the log was trimmed meanwhile")

// page returns the entries before one that it cannot decode, and the error.
func (s *LogStore[K, S, ID, T]) page(ctx context.Context, key K, from, to int64) ([]backends.At[ID, T], error) {
	text, err := begin(ctx, "entries", s.keys, key)
	if err != nil {
		return nil, err
	}
	stored, err := s.engine.Entries(ctx, text, from, to)
	if err != nil {
		return nil, named(ctx, "entries", key, err)
	}
	page := make([]backends.At[ID, T], len(stored))
	for i, entry := range stored {
		if page[i], err = s.decode(entry); err != nil {
			return page[:i], undecodable("entries", key, err)
		}
	}
	return page, nil
}

// Move stores what a projection has done, if the store still holds the mark that was read, and
// returns the next mark, with its new fence. What [backends.Move.Check] returns is refused for
// good, and a Shown beyond the log.
func (s *LogStore[K, S, ID, T]) Move(ctx context.Context, key K, read backends.Mark, move backends.Move) (backends.Mark, error) {
	return s.move(ctx, key, read, move, s.engine.MoveMark)
}

// move is Move with what stores a mark.
func (s *LogStore[K, S, ID, T]) move(
	ctx context.Context, key K, read backends.Mark, move backends.Move,
	store func(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error),
) (none backends.Mark, err error) {
	text, err := begin(ctx, "move", s.keys, key)
	if err != nil {
		return none, err
	}
	if err := move.Check(read); err != nil {
		return none, &backends.Error{Op: "move", Key: key, Class: backends.ErrRefused, Err: err}
	}
	moved, err := store(ctx, text, read, move)
	return moved, named(ctx, "move", key, err)
}

// Left returns the entries of key that view has left out, in their order.
func (s *LogStore[K, S, ID, T]) Left(ctx context.Context, key K, view string) ([]backends.Left, error) {
	text, err := begin(ctx, "left", s.keys, key)
	if err != nil {
		return nil, err
	}
	left, err := s.engine.Left(ctx, text, view)
	return left, named(ctx, "left", key, err)
}

// Behind lists the keys of which view is behind, page by page, without those of which it lacks only
// entries that are parked. It holds nothing of the database while it yields.
//
// It first completes an unfinished registration of view: see [LogStore.RegisterKey]. If that fails,
// it lists the keys that have a checkpoint, and then yields the error.
func (s *LogStore[K, S, ID, T]) Behind(ctx context.Context, view string) iter.Seq2[K, error] {
	keys := list(ctx, s.keys, func(from string) ([]string, string, error) { return s.engine.ListBehind(ctx, view, false, from) })
	return func(yield func(K, error) bool) {
		unfinished, failed := s.finishRegistration(ctx, view), false
		for key, err := range keys {
			if failed = err != nil; !yield(key, err) {
				return
			}
		}
		if unfinished != nil && !failed {
			var none K
			yield(none, unfinished)
		}
	}
}

// Keys yields the keys of all logs. It reads them page by page, and holds nothing of the database
// while it yields.
func (s *LogStore[K, S, ID, T]) Keys(ctx context.Context) iter.Seq2[K, error] {
	return list(ctx, s.keys, func(from string) ([]string, string, error) { return s.engine.ListLogs(ctx, from) })
}

// Register has the database keep a mark of view for every key from now on, whoever commits to it. A
// key that it holds already is marked as behind, from the first entry that the database still has.
// Registering again does nothing.
func (s *LogStore[K, S, ID, T]) Register(ctx context.Context, view string) error {
	if err := backends.Ended(ctx, "register", nil); err != nil {
		return err
	}
	return named(ctx, "register", nil, s.engine.Register(ctx, view))
}

// Progress returns how many logs there are, and of how many view lacks entries. It counts them all,
// so do not call it often.
func (s *LogStore[K, S, ID, T]) Progress(ctx context.Context, view string) (behind, logs int64, err error) {
	if err := backends.Ended(ctx, "progress", nil); err != nil {
		return 0, 0, err
	}
	behind, logs, err = s.engine.Progress(ctx, view)
	return behind, logs, named(ctx, "progress", nil, err)
}

// Lag returns how far view is behind, and how many logs have a parked entry. Its cost grows only
// with the number of pending and parked logs.
func (s *LogStore[K, S, ID, T]) Lag(ctx context.Context, view string) (backends.Lag, error) {
	return lagOf(ctx, func(ctx context.Context) (backends.Lag, error) { return s.engine.LagOf(ctx, view) })
}

// Drop has the database forget view: nobody makes marks of it from now on, and those that there are
// get deleted page by page, with what the view has left out. After an error, call it again to go
// on. Registered again, it is a new view, also while the marks of the old one are still being
// deleted.
//
// Every projection registers its view. So drop one only when the last process has stopped that
// still makes it.
func (s *LogStore[K, S, ID, T]) Drop(ctx context.Context, view string) error {
	if err := backends.Ended(ctx, "drop", nil); err != nil {
		return err
	}
	return named(ctx, "drop", nil, s.engine.Drop(ctx, view))
}

// Trim removes the entries of key before the place before, to make room. It keeps their places and
// identities, so that each of them is still recognized when it is submitted again, and the state.
// The last entry always stays.
//
// Trim removes only what every registered view shows. If one lacks an entry, it stops there, and
// its error is a [backends.ErrHeldUp] that names the view. Usually that is one that nobody makes
// any more, and that nobody has dropped.
//
// It returns the place of the first entry that is left, also with that error. It removes them page
// by page, and other writes need not wait for all. After another error, call it again to go on.
func (s *LogStore[K, S, ID, T]) Trim(ctx context.Context, key K, before int64) (first int64, err error) {
	text, err := begin(ctx, "trim", s.keys, key)
	if err != nil {
		return 0, err
	}
	first, lacking, err := s.engine.TrimLog(ctx, text, before)
	if err == nil && lacking != "" {
		err = &backends.Error{Class: backends.ErrRefused, Err: fmt.Errorf("%w: %q lacks the entry at %d", backends.ErrHeldUp, lacking, first)}
	}
	return first, named(ctx, "trim", key, err)
}

// Delete removes the log of key with all that the database knows of it, if the database still holds
// read. It fails with [backends.ErrConflict] otherwise, and also if read is the zero Log.
//
// The log is gone at one moment. Its entries are then deleted page by page. If that is interrupted,
// the outcome is unknown, and the next Delete goes on, whatever its key and its own outcome.
//
// What views show of the log is theirs, and stays, whether they were behind or not. A projection
// that is under way may still write to its view. The identities are forgotten: an entry that is
// submitted again begins a new log. So delete a log when nobody submits to its key any more, and
// what its views show first: as long as the log is there, it is known what remains to be done.
func (s *LogStore[K, S, ID, T]) Delete(ctx context.Context, key K, read backends.Log[S, ID, T]) error {
	text, err := begin(ctx, "delete", s.keys, key)
	if err != nil {
		return err
	}
	if read.Fence == 0 {
		return &backends.Error{Op: "delete", Key: key, Class: backends.ErrConflict}
	}
	return named(ctx, "delete", key, s.engine.DeleteLog(ctx, text, read.Fence))
}
