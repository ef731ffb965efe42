package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/deepcopy"
)

// ErrLeftOut means that a view made by [Tail] or [InTx] has skipped an entry after a permanent
// error. It is the cause of a resubmitted [Committed] input, and the error of a sweeper's visit.
var ErrLeftOut = errors.New("projected: the view skipped an entry after a permanent error")

const (
	// pageSize is how many entries one put is given.
	pageSize = 256
	// callPages is how many pages a call shows beside its own entries, and visitPages those of a
	// sweeper's visit. After an outage a call would otherwise wait for everything that it left.
	callPages, visitPages = 4, 64
	// maxLeft is how many entries of a log a view leaves out at most. A view that refuses more has
	// a fault, and stops there.
	maxLeft = 1000
)

// Tail returns a view with one row per entry, delivered in log order and at least once. name
// identifies it in the store. put inserts the rows that are absent, and returns one error per row,
// in order: nil for a row that already exists.
//
// A row that fails with a permanent error ([failure.IsPermanent]) is skipped, provided that put
// accepts other rows of the same page or was given this row alone. The view continues after it, and
// sweepers retry it with a backoff from seconds to an hour, until their [Park] parks it. After any
// other error the view waits. So put must report an error as permanent only if the row is at fault,
// and not for a missing table, say. The beginning of the error's text is stored, so keep the
// entry's contents out of it. Once 1,000 entries of a key are skipped, further failures block the
// view. [LogView.Strict] skips nothing.
//
// put gets up to 256 rows. After a repeated failure it gets one, and then twice as many after each
// success. Rows that it has written before a failure or a deadline are not delivered again.
//
// Tail panics if name is empty or put is nil.
func Tail[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	name string,
	put func(env R, ctx context.Context, key K, rows []backends.At[ID, T]) []error,
) LogView[R, K, ID, backends.Log[S, ID, T]] {
	if put == nil {
		panic("projected: Tail: put is nil")
	}
	view := entryView(name, func(p entryProjection[R, K, S, ID, T], ctx context.Context, rows []backends.At[ID, T], next backends.Move) ([]error, error) {
		own, _ := deepcopy.CopyAll(rows)
		errs := put(p.env, ctx, p.key, own)
		if len(errs) != len(rows) {
			return nil, &CountError{Key: p.key, Got: len(errs), Want: len(rows)}
		}
		if slices.ContainsFunc(errs, func(err error) bool { return err != nil }) {
			return errs, nil
		}
		return nil, p.move(ctx, rows[0].Pos, next)
	})
	view.Restore = func(env R, ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID) (Projection[ID], error) {
		return putAll(ctx, key, ids, entriesOf(log, ids), pageSize, func(rows []backends.At[ID, T]) []error { return put(env, ctx, key, copied(rows)) })
	}
	return view
}

// entriesOf returns the entries that log was read for.
func entriesOf[S any, ID comparable, T any](log backends.Log[S, ID, T], ids []ID) []backends.At[ID, T] {
	entries := make([]backends.At[ID, T], len(ids))
	for i, id := range ids {
		entries[i], _ = log.Find(id)
	}
	return entries
}

// entryProjection is one projection of a view that shows the entries of a log one by one.
type entryProjection[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] struct {
	env      R
	key      K
	log      backends.Log[S, ID, T]
	at       *position
	show     showRows[R, K, S, ID, T]
	mayLeave int // how many entries of the log may be left out, 0 in strict order
}

// showRows writes the rows of some entries, and makes the move that says so. If the view refuses
// one of them, showRows makes no move, and returns an error for each row.
type showRows[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any] = func(
	p entryProjection[R, K, S, ID, T], ctx context.Context, rows []backends.At[ID, T], next backends.Move,
) (refused []error, err error)

func entryView[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	name string, show showRows[R, K, S, ID, T],
) LogView[R, K, ID, backends.Log[S, ID, T]] {
	leaving := func(most int) LogView[R, K, ID, backends.Log[S, ID, T]] {
		return logView(name, func(env R, ctx context.Context, key K, log backends.Log[S, ID, T], at *position) (cause, err error) {
			return entryProjection[R, K, S, ID, T]{env, key, log, at, show, most}.run(ctx)
		})
	}
	view := leaving(maxLeft)
	view.strict = leaving(0).Project
	return view
}

// run is the [showLog] of the view. Only visits retry entries that were left out.
func (p entryProjection[R, K, S, ID, T]) run(ctx context.Context) (cause, err error) {
	budget := visitPages * pageSize
	if p.at.inputs > 0 { // A call that has read the log again has to read its own entries too.
		budget = callPages*pageSize + p.at.inputs - len(p.log.Added())
	}
	cause, err = p.at.attempt(ctx, func() (cause, err error) { return p.showPages(ctx, budget) })
	if err != nil || p.at.inputs > 0 || p.at.Left == 0 {
		return cause, err
	}
	return cmp.Or(cause, p.showLeft(ctx)), nil
}

// showPages writes the rows of the entries that the view does not show yet, page by page: those
// that the call has added, and about budget others.
func (p entryProjection[R, K, S, ID, T]) showPages(ctx context.Context, budget int) (cause, err error) {
	for from, pages := p.at.Shown, newPager(p.at.Stall != ""); p.at.Shown < p.log.Len; {
		if p.at.Shown > from && (ctx.Err() != nil || p.at.inputs == 0 && hurryOf(ctx).Err() != nil) {
			return errors.Join(ErrBehind, ctx.Err()), nil
		}
		rows, own, err := p.page(ctx, p.at.Shown, pages.size)
		switch {
		case errors.Is(err, backends.ErrUndecodable):
			return err, nil
		case err != nil:
			return nil, err
		case !own && budget <= 0:
			return ErrBehind, nil
		}
		if err := inPace(ctx, len(rows)); err != nil {
			return err, nil
		}
		refused, err := p.show(p, ctx, rows, backends.Move{Shown: p.at.Shown + int64(len(rows))})
		switch {
		case err != nil:
			return nil, err
		case refused == nil:
			budget -= len(rows)
		case pages.bisect(refused):
			continue
		default:
			budget -= pageSize // Failures are expensive, however small the page.
			cause, err := p.savePart(ctx, refused)
			if err != nil || cause != nil && (ctx.Err() != nil || !pages.shrink(len(rows), cause)) {
				return cause, err
			}
		}
		pages.grow()
	}
	return nil, nil
}

// savePart advances the checkpoint as far as a page with failed rows allows.
func (p entryProjection[R, K, S, ID, T]) savePart(ctx context.Context, refused []error) (cause, err error) {
	next, cause := p.at.after(refused, p.mayLeave)
	if next.Shown > p.at.Shown {
		err = p.at.save(ctx, next)
	}
	return cause, err
}

// after returns the move that a put allows which has returned errs for the next rows, and why it
// does not go beyond them all. A row is left out only if others of the put succeeded, or if it was
// alone: during an outage a store may refuse everything.
func (p *position) after(errs []error, mayLeave int) (next backends.Move, cause error) {
	next.Shown = p.Shown
	works := len(errs) == 1 || slices.Contains(errs, nil)
	for _, err := range errs {
		if err != nil {
			if !works || !failure.IsPermanent(err) || p.Left+len(next.Left) >= mayLeave {
				return next, err
			}
			p.left[next.Shown] = err
			next.Left = append(next.Left, backends.Left{Pos: next.Shown, Refusal: refusedAgain(backends.Refusal{}, err)})
		}
		next.Shown++
	}
	return next, nil
}

// findLeft returns and notes which entries the view has left out.
func findLeft[K comparable, S any, ID comparable, T any](env backends.LogStore[K, S, ID, T], ctx context.Context, key K, at *position) ([]backends.Left, error) {
	all, err := env.Left(ctx, key, at.View)
	at.left = map[int64]error{}
	for _, left := range all {
		at.left[left.Pos] = fmt.Errorf("%w: %s", ErrLeftOut, left.Cause)
	}
	return all, err
}

// showLeft tries the rows again that were left out, if it is time, each by itself. It returns why
// there still are some, apart from those that were parked before.
func (p entryProjection[R, K, S, ID, T]) showLeft(ctx context.Context) (cause error) {
	all, err := findLeft(p.env, ctx, p.key, p.at)
	if err != nil {
		return err
	}
	tried := false
	for _, left := range all {
		if left.Parked || p.at.left[left.Pos] == nil {
			continue // Another sweeper may have shown it meanwhile.
		}
		done := false
		if isDue(left) {
			if tried && ctx.Err() == nil && hurryOf(ctx).Err() != nil { // A call is waiting for this visit.
				return cmp.Or(cause, ErrBehind)
			}
			tried = true
			if left, done, err = p.showAgain(ctx, left); err != nil {
				return err
			}
		}
		if done || cause != nil && !left.Parked {
			continue
		}
		cause = fmt.Errorf("%w: the one at %d, since %s: %s", ErrLeftOut, left.Pos, left.Since.Format(time.DateTime), left.Cause)
		if left.Parked {
			cause = fmt.Errorf("%w: %w", ErrParked, cause)
		}
	}
	return cause
}

// showAgain tries the row of one entry again. If it is refused for good once more, it returns what
// is known of it now.
func (p entryProjection[R, K, S, ID, T]) showAgain(ctx context.Context, left backends.Left) (now backends.Left, done bool, err error) {
	row, _, err := p.page(ctx, left.Pos, 1)
	if err != nil {
		return left, false, err
	}
	refused, err := p.show(p, ctx, row, backends.Move{Shown: p.at.Shown, Done: []int64{left.Pos}})
	if err != nil || refused == nil {
		return left, err == nil, err
	}
	if !failure.IsPermanent(refused[0]) {
		return left, false, refused[0]
	}
	left.Refusal = parkOf(ctx).refused(ctx, left.Refusal, refused[0])
	return left, false, p.move(ctx, left.Pos, backends.Move{Shown: p.at.Shown, Left: []backends.Left{left}})
}

func (p entryProjection[R, K, S, ID, T]) move(ctx context.Context, pos int64, next backends.Move) error {
	return p.moveBy(ctx, pos, next, func(next backends.Move) error { return p.at.save(ctx, next) })
}

// moveBy makes a move by do, which says what came of the entry at pos, and maybe of others after
// it. If that was left out before, it stays true when others have moved the mark meanwhile, as the
// calls of a busy key do all the time: then the move is made again, unless they have shown it.
func (p entryProjection[R, K, S, ID, T]) moveBy(ctx context.Context, pos int64, next backends.Move, do func(backends.Move) error) error {
	for tries := 10; ; tries-- {
		err := do(next)
		if tries == 0 || pos >= p.at.Shown || !failure.IsConflict(err) {
			return err
		}
		log, err := p.env.Read(ctx, p.key)
		if err != nil {
			return err
		}
		p.at.Mark, _ = log.Mark(p.at.View)
		// After the mark: if that is still the same when it is moved, so is this.
		if _, err := findLeft(p.env, ctx, p.key, p.at); err != nil || p.at.left[pos] == nil {
			return err
		}
		next.Shown = p.at.Shown
	}
}

// isDue reports whether a row that was refused for good is to be tried again. The pauses double
// until they are an hour.
func isDue(left backends.Left) bool {
	const doubled = 12
	age := time.Second<<min(left.Tries, doubled) + time.Duration(max(left.Tries-doubled, 0))*time.Hour
	return time.Since(left.Since) >= age
}

// page returns the entries from a place on, size at most, and reports whether the call has added
// them itself: then they need not be read.
func (p entryProjection[R, K, S, ID, T]) page(ctx context.Context, from int64, size int) (rows []backends.At[ID, T], own bool, err error) {
	added := p.log.Added()
	before := p.log.Len - int64(len(added))
	if from >= before {
		rest := added[from-before:]
		return rest[:min(len(rest), size)], true, nil
	}
	until := min(from+int64(size), before)
	for at, err := range p.env.Entries(ctx, p.key, from, until) {
		if len(rows) > 0 && rows[0].Pos == from && errors.Is(err, backends.ErrUndecodable) {
			return rows, false, nil // The next page begins with that entry, and fails.
		}
		if err != nil {
			return nil, false, err
		}
		rows = append(rows, at)
	}
	if int64(len(rows)) != until-from { // Others have shown them, and then they were trimmed or deleted.
		err := fmt.Errorf("the store yielded %d entries from %d to %d", len(rows), from, until)
		return nil, false, &backends.Error{Op: "entries", Key: p.key, Class: backends.ErrConflict, Err: err}
	}
	return rows, false, nil
}
