package sheets

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// scanLifetime is how long a scan is kept after it was last continued. The tasks since then must fit a page.
const scanLifetime = 5 * time.Minute

// largeTable is the work on one large table that outlasts a call, so that a caller who runs out of time leaves less
// to the next.
type largeTable struct {
	scanning  *semaphore.Weighted
	scan      keyScan   // guarded by scanning
	scannedAt time.Time // guarded by scanning
	found     *places   // guarded by scanning: the result of scan, as of its trail; nil until it is done

	syncing        *semaphore.Weighted
	sync           pagedSync    // guarded by syncing
	requestedSyncs atomic.Int32 // the calls from outside [Queue.Run] that hold syncing or wait for it

	measured atomic.Pointer[pageMeasure] // nil until all rows have been read
}

// largeTables has the large tables of a queue. The zero value is usable.
type largeTables struct {
	mu     sync.Mutex
	byName map[string]*largeTable // guarded by mu
}

func (l *largeTables) named(name string) *largeTable {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.byName == nil {
		l.byName = map[string]*largeTable{}
	}
	if l.byName[name] == nil {
		l.byName[name] = &largeTable{scanning: semaphore.NewWeighted(1), syncing: semaphore.NewWeighted(1)}
	}
	return l.byName[name]
}

// locates reports whether p has the rows of the sheet of ref, and no read has proved them wrong.
func (p *places) locates(ref tableRef) bool {
	return p != nil && p.rows != nil && p.title == ref.title && p.keyHeader == ref.keyHeader && !p.disproved.Load()
}

// setPlaces replaces the positions of one table. No one else may have s yet.
func (s *state) setPlaces(name string, p *places) {
	known := map[string]*places{}
	maps.Copy(known, s.places)
	known[name] = p
	s.places = known
}

// scanned returns the positions in a large table, and the commit at which they held, which may be before or after st.
// Concurrent callers share one scan.
func (q *Queue) scanned(ctx context.Context, st *state, ref tableRef) (*places, trail, error) {
	t := q.large.named(ref.name)
	if t.scanning.Acquire(ctx, 1) != nil {
		return nil, trail{}, q.stillScanning(ctx, ref)
	}
	defer t.scanning.Release(1)

	sameSheet := t.scan.ref.title == ref.title && t.scan.ref.keyHeader == ref.keyHeader
	reachable := t.scan.trail.leadsTo(st.fence) || t.scan.trail.fence.Number > st.fence.Number
	if !sameSheet || !reachable || time.Since(t.scannedAt) > scanLifetime || t.scan.done && !t.found.locates(ref) {
		t.scan, t.found = keyScan{ref: ref}, nil
	}
	if t.found != nil {
		return t.found, t.scan.trail, nil
	}

	err := q.scanKeys(grid.WithoutYielding(ctx), &t.scan)
	t.scannedAt = time.Now()
	if err == nil {
		t.found, err = t.scan.places()
	}
	return t.found, t.scan.trail, err
}

func (q *Queue) stillScanning(ctx context.Context, ref tableRef) error {
	detail := q.withLastFailure("the keys of the table are still being read")
	return &Error{Code: CodeInternalError, Sheet: ref.title, Detail: detail, Err: &grid.Failure{Err: context.Cause(ctx)}}
}

// places returns the result of a finished scan of a canonical sheet.
func (s *keyScan) places() (*places, error) {
	p := &places{title: s.ref.title, keyHeader: s.ref.keyHeader, keys: s.keys, disproved: new(atomic.Bool)}
	p.columns, _, _ = headerOf(s.header)
	p.rows = make(map[string]int, len(s.keys))
	for i, key := range s.keys {
		if twin := p.rows[key]; twin > 0 {
			return nil, s.fail(fmt.Sprintf("rows %d and %d have the same key", twin, i+1))
		}
		if key != "" {
			p.rows[key] = i + 1
		}
	}
	return p, nil
}

// ReadsInPages reports whether a table is too large for one response, so that reading all of it takes many requests
// and possibly minutes. It does no I/O, and reports false until this Queue has set up or read the table.
func (q *Queue) ReadsInPages(table string) bool {
	_, large := q.largeRef(q.lastKnown(), table)
	return large
}

// lastKnown returns the newest state that this process has kept, however old, or nil.
func (q *Queue) lastKnown() *state {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.previous
}

// largeRef returns the canonical sheet of a table, and whether it is known to be large. st may be nil.
func (q *Queue) largeRef(st *state, name string) (tableRef, bool) {
	if st == nil {
		return tableRef{}, false
	}
	sheets, _ := st.meta.mapping(name)
	if sheets == nil {
		return tableRef{}, false
	}
	ref := tableRef{name: name, title: sheets.Canonical, keyHeader: q.keyHeader(*sheets)}
	return ref, ref.keyHeader != "" && q.knownLarge(ref.title)
}

// renewPositions scans the large tables that this process uses, if their positions are unknown or worn. Otherwise a
// caller would have to wait for that.
func (q *Queue) renewPositions(ctx context.Context, turn turnFunc) error {
	st := q.lastKnown()
	if st == nil {
		return nil
	}

	for _, name := range st.meta.logicals() {
		ref, large := q.largeRef(st, name)
		p := st.places[name]
		used := p != nil || q.config.table(name).Name != ""
		if !large || !used || p.locates(ref) && !p.worn() {
			continue
		}

		// A damaged table fails the calls that use it, and no others.
		if err := q.renew(ctx, st, ref, turn); err != nil && !isDamage(err) {
			return err
		}
	}
	return nil
}

// renew scans a table while writers go on. It takes a turn only to put the result into the newest state, which a
// concurrent commit would replace.
func (q *Queue) renew(ctx context.Context, old *state, ref tableRef, turn turnFunc) error {
	if _, _, err := q.scanned(ctx, old, ref); err != nil {
		return err
	}

	return turn(ctx, new(bool), func(ctx context.Context) error {
		st, err := q.read(ctx)
		if err != nil {
			return err
		}
		without := *st
		without.setPlaces(ref.name, nil)
		_, _, err = q.fetchAt(ctx, &without, &rowFetch{ref: ref})
		return err
	})
}

// maxWarmAge is the age up to which a state is worth keeping through an outage. The next read has every task since.
const maxWarmAge = time.Hour

// forgetAfter is [Queue.forget] after a failed read. An outage or a caller's deadline casts no doubt on what is known,
// so that is kept if reading it again would take pages, for which all writers would wait.
func (q *Queue) forgetAfter(err error) {
	failure, failed := errors.AsType[*grid.Failure](err)
	st := q.lastKnown()
	harmless := failed && !failure.MayBeRefusal() && st != nil && time.Since(st.receivedAt) < maxWarmAge
	if harmless && slices.ContainsFunc(st.meta.internalTitles(), q.knownLarge) {
		q.outdate(st)
		return
	}
	q.forget()
}

func isDamage(err error) bool {
	return errors.Is(err, &Error{Code: CodeSchemaDrift}) || errors.Is(err, &Error{Code: CodeSheetNotFound})
}
