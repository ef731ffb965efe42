package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

var (
	// lagging is for a read that is older than what is known. If it lasts, the fence went back.
	lagging = schedule.Exponential(250 * time.Millisecond).Capped(5 * time.Second).UpTo(60 * time.Second)
	// doubting is for what looks like an edit, but may be a stale read.
	doubting = schedule.Durations(500*time.Millisecond, time.Second, 2*time.Second)
	// moving is for reads that other writers came between.
	moving = schedule.Exponential(50 * time.Millisecond).Capped(time.Second).Jittered()
)

// read returns the newest state that this process knows if it is not older than freshFor, and
// otherwise reads the spreadsheet. Its error is an *Error.
func (q *Queue) read(ctx context.Context) (*state, error) { return q.readSince(ctx, 0) }

// fresh is read for callers who must see everything that any process had written when they called.
func (q *Queue) fresh(ctx context.Context) (*state, error) { return q.readSince(ctx, q.clock.Add(1)) }

// readSince is read for callers who must see everything that had been written at that time of
// q.clock.
func (q *Queue) readSince(ctx context.Context, asked int64) (*state, error) {
	return q.newest(ctx, func(st *state) bool { return st.sent > asked && time.Since(st.receivedAt) < freshFor })
}

// readWhole is readSince with an index that has the transactions that ended long ago, too. It reads
// them once. Those who apply transactions do not need them.
func (q *Queue) readWhole(ctx context.Context, asked int64) (st *state, err error) {
	ctx, cancel := patient(ctx)
	defer cancel()
	failed := q.settled(ctx, func(ctx context.Context) error {
		if st, err = q.readSince(ctx, asked); err != nil {
			return err
		}
		for err == nil && st.index.missing() > 2 {
			err = q.recall(ctx, st.index)
		}
		return err
	})
	if failed != nil {
		return nil, failed
	}
	return st, nil
}

// recall reads the last page of the rows that an index lacks, so that a call that times out leaves less
// to the next. It returns errMoved if the state has to be read again.
func (q *Queue) recall(ctx context.Context, x *index) (err error) {
	defer failure.Recover(&err) // In the user's HTTP client.
	if err := q.reads.Acquire(ctx, 1); err != nil {
		return q.client.Interrupted(err)
	}
	defer q.reads.Release(1)
	last := x.missing() - 1
	if last < 2 {
		return nil // Another caller has done it.
	}
	first := max(2, last-pageRows+1)
	view, err := q.client.ReadBulk(ctx, append(endedRanges(first, last), fence.Range())...)
	if err != nil {
		return err
	}
	f, err := q.fence.Decode(view)
	switch {
	case err != nil:
		return err
	case f.Number < x.first:
		return errBehind
	case f.Layout != x.layout:
		q.forget()
		return errMoved
	}
	rows, _ := decodeRows(view.Tabs[queueTitle], first)
	if slices.ContainsFunc(rows, func(r queueRow) bool { return r.transaction != "" && !r.status.terminal() }) {
		q.suspect() // Somebody has opened it again by hand.
		return errMoved
	}
	x.extend(first, rows)
	return nil
}

// suspect makes the next read show every row, because people have changed some.
func (q *Queue) suspect() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last, q.suspicious = nil, true
	q.previous = nil
}

// newest returns the newest state that this process knows if it is good enough, and otherwise reads
// the spreadsheet. One caller reads at a time, and what it gets is good enough for most of those
// who wait.
func (q *Queue) newest(ctx context.Context, good func(*state) bool) (st *state, err error) {
	known := func() *state {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.last == nil || !good(q.last) {
			return nil
		}
		return q.last
	}
	if st := known(); st != nil {
		return st, nil
	}
	ctx, cancel := patient(ctx)
	defer cancel()
	if q.reads.Acquire(ctx, 1) != nil {
		return nil, errorOf(q.client.Interrupted(context.Cause(ctx)))
	}
	defer q.reads.Release(1)
	if st := known(); st != nil {
		return st, nil
	}
	defer func() { // Of a panic in the user's HTTP client.
		if err != nil {
			err = errorOf(err)
		}
	}()
	defer failure.Recover(&err)
	return q.load(grid.WithoutYielding(ctx))
}

// load reads the state from the spreadsheet, by requests of its own. Its error is an *Error.
func (q *Queue) load(ctx context.Context) (*state, error) {
	var st *state
	err := q.settled(ctx, func(ctx context.Context) (err error) {
		st, err = q.loadOnce(ctx)
		return err
	})
	if err != nil {
		q.forgetAfter(err)
		return nil, err
	}
	q.keep(st)
	return st, nil
}

// settled runs read until its result is neither stale nor mixed. Its error is an *Error.
func (q *Queue) settled(ctx context.Context, read func(context.Context) error) error {
	p := waits{lag: lagging.Start(), doubt: doubting.Start(), move: moving.Start()}
	for {
		err := read(ctx)
		if err == nil {
			return nil
		}
		delay, final := q.again(&p, err)
		if final != nil {
			return final
		}
		if err := schedule.Sleep(ctx, delay); err != nil {
			return errorOf(q.client.Interrupted(err))
		}
	}
}

// waits is what is left of the schedules of one read.
type waits struct{ lag, doubt, move *schedule.Run }

// again returns when to read again after err, or the error that ends the load.
func (q *Queue) again(p *waits, err error) (time.Duration, *Error) {
	var wait *schedule.Run
	final := errorOf(err)
	edited, isEdited := errors.AsType[*editedError](err)
	switch {
	case errors.Is(err, errMoved):
		wait = p.move
	case errors.Is(err, errBehind):
		wait, final = p.lag, q.rewound()
	case fence.Unfit(err) && q.hasSeen():
		wait = p.lag
	case isEdited, fence.Unfit(err), errors.Is(err, fence.ErrDoubled):
		wait = p.doubt
	default:
		return 0, final
	}
	delay, again := wait.Next(err)
	switch {
	case again:
		return delay, nil
	case isEdited: // No stale read lasts so long: somebody edited the rows, and they are taken as they are.
		q.noteEdit(edited.commit)
		p.doubt = doubting.Start()
		return 0, nil
	}
	return 0, final
}

// hasSeen reports whether this process has read or written the queue before.
func (q *Queue) hasSeen() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.seen > 0
}

// rewound returns the error for a fence row that stays older than what is known.
func (q *Queue) rewound() *Error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.rivals > q.seen {
		return &Error{Code: CodeFenceBroken, Sheet: fence.Title, Detail: "its row is older than the last commit; call RepairFence"}
	}
	return &Error{Code: CodeFenceRewound, Sheet: fence.Title, Detail: "it shows an older commit than before; call RepairFence"}
}

// keep remembers st unless a newer state is known.
func (q *Queue) keep(st *state) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if last := q.last; st.tables == nil && last != nil && last.fence.Number == st.fence.Number && time.Since(last.receivedAt) < freshFor {
		st.tables = last.tables
	}
	for _, other := range st.fence.Others(q.seen) {
		q.met[other] = time.Now()
		q.unusedGaps = 0
	}
	if st.fence.Number >= q.seen {
		q.seen, q.last = st.fence.Number, st
		q.previous = st
	}
}

// outdate makes the next read look at the spreadsheet, unless a newer state than st is known. That
// read is still a warm one.
func (q *Queue) outdate(st *state) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last != nil && q.last.fence.Number <= st.fence.Number {
		old := *q.last
		old.receivedAt, old.sent = time.Time{}, 0
		q.last = &old
	}
}

// forget makes the next read cold.
func (q *Queue) forget() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = nil
}

// loadOnce reads what may have changed since the newest state that is known. If there is none it
// reads the rows from the first open transaction on.
func (q *Queue) loadOnce(ctx context.Context) (*state, error) {
	q.mu.Lock()
	last := q.last
	q.mu.Unlock()
	if last == nil {
		var err error
		if last, err = q.survey(ctx); err != nil {
			return nil, err
		}
	}
	st, err := q.loadWarm(ctx, last, q.client.Read)
	if failure, ok := errors.AsType[*grid.Failure](err); ok && failure.Kind != grid.Denied && ctx.Err() == nil {
		q.forget() // A range is gone. The next survey finds out which sheet is missing.
		return nil, errMoved
	}
	return st, err
}

// loadWarm reads the fence row, the meta sheet and the rows that may have changed since last.
func (q *Queue) loadWarm(ctx context.Context, last *state, read func(context.Context, ...string) (*grid.View, error)) (*state, error) {
	from := last.firstUnsettled()
	ended, rest, err := q.readEnded(ctx, last.fence, from)
	if err != nil {
		return nil, err
	}
	ranges := []string{fence.Range(), metaRange, grid.Rows(queueTitle, rest, 0, len(queueHeader))}
	if f := last.fence; f.CheckedFrom > 0 && int(f.CheckedFrom) < from {
		ranges = append(ranges, grid.Rows(queueTitle, int(f.CheckedFrom), int(f.CheckedTo), len(queueHeader)))
	}
	sent := q.clock.Add(1)
	view, err := read(ctx, ranges...)
	if err != nil {
		return nil, err
	}
	st, err := q.stateOf(view)
	if err != nil {
		return nil, err
	}
	st.sent = sent
	if st.fence.Layout != last.fence.Layout || !sameFence(last.fence, st.fence) {
		q.forget()
		return nil, errMoved
	}
	tab, err := joinQueue(ended, view.Tabs[queueTitle], rest)
	if err != nil {
		return nil, err
	}
	st.index, st.firstRow = last.index, from
	st.rows, st.tail = decodeRows(tab, from)
	st.places = last.follow(st.rows)
	if err := q.trust(st.fence, q.intact(st.fence, tab, from, last) && st.tail >= int(st.fence.Tail)); err != nil {
		return nil, err
	}
	if st.index.missing() > 2 && (st.tail > int(st.fence.Tail) || st.fence.Foreign != 0) {
		q.suspect() // Rows that no commit has written may repeat tasks that ended long ago.
		return nil, errMoved
	}
	st.index.learn(st.fence.Number, from, st.rows)
	if last.unverified != nil && !last.unverified.matches(st.index) {
		q.dropPrevious()
		return nil, errMoved
	}
	st.finish()
	return st, nil
}

const metaRange = "'" + metaTitle + "'!A1:B"

// survey finds out where the first open transaction is. It returns a state without rows, to begin
// with, or one with what this process knew before a cleanup.
func (q *Queue) survey(ctx context.Context) (*state, error) {
	view, err := q.client.Read(ctx, grid.Rows(queueTitle, 1, 1, len(queueHeader)), fence.Range(), metaRange)
	if grid.Rejected(err) {
		return nil, cmp.Or(q.checkTabs(ctx), errMoved)
	}
	if err != nil {
		return nil, err
	}
	st, err := q.stateOf(view)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(view.Tabs[queueTitle].Row(1, len(queueHeader)), anyTexts(queueHeader)) {
		return nil, &Error{Code: CodeSchemaDrift, Sheet: queueTitle, Row: 1, Detail: "the header is not the queue's"}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.seen < st.fence.Number {
		for _, last := range st.fence.Others(st.fence.Number - 1) {
			q.met[last] = time.Now().Add(5*slot - patience) // It may be long gone: if it is not, it soon commits again.
		}
		q.seen = st.fence.Number
	}
	if q.followCleanupLocked(st) {
		return st, nil
	}
	st.tail = min(int(st.fence.Head), st.gridRows) - 1
	if q.suspicious || q.edit == st.fence.Number {
		st.tail, q.suspicious = 1, false
	}
	st.index = newIndex(st.fence.Number, st.fence.Layout, max(2, st.tail))
	return st, nil
}

// finish fills in what follows from the rows.
func (s *state) finish() {
	s.counter = max(s.fence.Counter, s.index.lastSequence())
	s.regroup()
}

// stateOf reads the fence row, the meta sheet and the size of the queue's grid from a view. It
// returns errBehind if the view is older than what this process, or the meta sheet, knows.
func (q *Queue) stateOf(view *grid.View) (*state, error) {
	meta, queue := view.Tabs[metaTitle], view.Tabs[queueTitle]
	if meta != nil { // First, because a newer format may have another fence row.
		if err := decodeMeta(meta).checkFormat(); err != nil {
			return nil, err
		}
	}
	f, err := q.fence.Decode(view)
	if err != nil {
		return nil, err
	}
	if meta == nil || queue == nil {
		return nil, errMoved
	}
	st := &state{fence: f, receivedAt: time.Now(), meta: decodeMeta(meta), queueID: queue.ID, gridRows: queue.Rows}
	var m mirror
	q.mu.Lock()
	behind := f.Number < max(q.seen, q.rivals)
	q.mu.Unlock()
	mirrored, _ := st.meta.load(fenceKey, &m)
	switch rewound := mirrored && (m.Number > f.Number || m.Epoch > f.Epoch); {
	case f.Doubled && !rewound:
		return nil, fence.ErrDoubled
	case behind || rewound:
		return nil, errBehind
	}
	return st, nil
}

// checkTabs returns an error that names the internal sheet that is missing, if one is.
func (q *Queue) checkTabs(ctx context.Context) error {
	view, err := q.client.Tabs(ctx)
	if err != nil {
		return err
	}
	missing := func(title string) bool { return view.Tabs[title] == nil }
	switch {
	case missing(fence.Title) && missing(metaTitle) && missing(queueTitle) && !q.hasSeen():
		return &Error{Code: CodeConfiguration, Detail: "the spreadsheet is not initialised"}
	case missing(fence.Title):
		return fence.ErrMissing
	case missing(metaTitle):
		return &Error{Code: CodeSheetNotFound, Sheet: metaTitle, Detail: "the sheet is gone; copy it back from a copy of an earlier version (restoring a version undoes later writes)"}
	case missing(queueTitle):
		return &Error{Code: CodeSheetNotFound, Sheet: queueTitle, Detail: "the sheet is gone; copy it back from a copy of an earlier version (restoring a version undoes later writes)"}
	case view.Tabs[queueTitle].Cols < len(queueHeader):
		return &Error{Code: CodeConfiguration, Sheet: queueTitle, Detail: "the queue lacks columns; Initialize adds them"}
	}
	return nil
}

// tabs returns all sheets without their cells. If one of titles is missing it looks again for a few
// seconds, because a read may be stale.
func (q *Queue) tabs(ctx context.Context, titles ...string) (*grid.View, error) {
	waits := doubting.Start()
	for {
		view, err := q.client.Tabs(ctx)
		if err != nil {
			return nil, err
		}
		missing := slices.ContainsFunc(titles, func(title string) bool { return view.Tabs[title] == nil })
		delay, again := waits.Next(nil)
		if !missing || !again {
			return view, nil
		}
		if err := schedule.Sleep(ctx, delay); err != nil {
			return nil, q.client.Interrupted(err)
		}
	}
}

// endedRanges returns the ranges of what must be known of transactions that have ended, in some rows.
func endedRanges(first, last int) []string {
	var ranges []string
	for _, columns := range [][2]string{{"A", "E"}, {"M", "M"}, {"Q", "S"}} {
		ranges = append(ranges, fmt.Sprintf("%s!%s%d:%s%d", grid.Quote(queueTitle), columns[0], first, columns[1], last))
	}
	return ranges
}
