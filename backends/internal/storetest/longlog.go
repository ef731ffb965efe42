package storetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

const (
	// longKey is the key of the long log.
	longKey = "long"
	// longWriter is the environment variable that has the name of a process and the views that it
	// knows.
	longWriter = "GOFERRY_LONG_LOG"
	// longAck begins each line by which such a process tells of an acknowledgement.
	longAck = "acknowledged "
)

// Database returns the kinds of a database by their names.
type Database = func(kind string) durable.Kind

// LongLog tests a log that has many entries already. Two processes write to it at once, and are
// killed 20 times. If child.PowerCuts is set and the machine can do it, the power of their disk is
// cut as well. From the middle on one of the processes has another view, which it registers with
// its first call. child.Start starts a process that calls [WriteLongLog].
func LongLog(t *testing.T, entries int, child sim.Child[Database]) {
	l := &longLog{child: child, dir: t.TempDir(), acks: map[string]int64{}}
	if child.PowerCuts {
		l.useDisk(t)
	}
	l.open(t, "fill", func(t *testing.T, db Database) { fill(t, ledgerOf(db), entries) })
	for run := 0; run < 12 && !t.Failed(); run++ {
		views := "early"
		if run >= 6 {
			views = "early,late"
		}
		one, other := l.start(t, fmt.Sprint(run, "-one"), views), l.start(t, fmt.Sprint(run, "-other"), "early")
		if run%6 == 5 && l.disk != nil {
			l.cutPower(t, one, other)
		} else {
			l.take(t, one.Kill())
			await(t, other)
			l.take(t, other.Kill())
		}
		l.open(t, fmt.Sprint("run ", run), l.checkLast)
	}
	if !t.Failed() {
		l.open(t, "in the end", l.checkAll)
	}
}

type longLog struct {
	child sim.Child[Database]
	dir   string
	disk  *mishap.Disk     // Nil if there are no power cuts.
	acks  map[string]int64 // The places of the acknowledged entries, by identity.
	last  []string         // The identities that the last run has added to acks.
}

// useDisk gives the processes a disk whose power can be cut, if the machine can do that.
func (l *longLog) useDisk(t *testing.T) {
	t.Helper()
	disk, err := mishap.DiskFor(t, l.dir)
	if err != nil {
		t.Logf("power cuts: not tried: %v", err)
		return
	}
	l.disk, l.dir = disk, disk.Dir
}

// open opens what the processes have left, in a subtest, so that it is closed at the end of use.
func (l *longLog) open(t *testing.T, name string, use func(*testing.T, Database)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { use(t, l.child.Open(t, l.dir)) })
}

// start returns a process that has begun to write.
func (l *longLog) start(t *testing.T, name, views string) *mishap.Process {
	t.Helper()
	cmd := l.child.Start(t, l.dir)
	cmd.Env = append(cmd.Environ(), fmt.Sprint(longWriter, "=", name, " ", views))
	p, err := mishap.Start(cmd, longAck)
	assert.Must(t, err)
	t.Cleanup(func() { p.Kill() })
	await(t, p)
	return p
}

func await(t *testing.T, p *mishap.Process) {
	t.Helper()
	assert.Must(t, p.Await(1+rand.IntN(20), Patience))
}

// cutPower cuts the power of the disk while the processes write. It counts only the
// acknowledgements from before the cut: a sync may return anything while the power is cut.
func (l *longLog) cutPower(t *testing.T, writers ...*mishap.Process) {
	t.Helper()
	var before []int
	for _, p := range writers {
		before = append(before, p.Printed())
	}
	err := l.disk.Cut()
	for i, p := range writers {
		l.take(t, p.Kill()[:before[i]])
	}
	assert.Must(t, errors.Join(err, l.disk.Unmount(), l.disk.Mount()))
}

// take keeps what a process has printed.
func (l *longLog) take(t *testing.T, lines []string) {
	t.Helper()
	for _, line := range lines {
		var id string
		var pos int64
		if _, err := fmt.Sscan(line, &id, &pos); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		l.acks[id], l.last = pos, append(l.last, id)
	}
}

// checkLast checks the acknowledgements of the last run. It does not read the whole log.
func (l *longLog) checkLast(t *testing.T, db Database) {
	log := mustRead(t, ledgerOf(db), longKey, l.last...)
	for _, id := range l.last {
		if at, ok := log.Find(id); !ok || at.Pos != l.acks[id] {
			t.Fatalf("entry %s was acknowledged at %d: got %+v, %v", id, l.acks[id], at, ok)
		}
	}
	l.last = nil
}

// checkAll checks every entry, and every view after a sweep.
func (l *longLog) checkAll(t *testing.T, db Database) {
	s := ledgerOf(db)
	log, held, places := mustRead(t, s, longKey), []Entry(nil), map[string]int64{}
	for at, err := range s.Entries(t.Context(), longKey, 0, log.Len) {
		if err != nil || at.Pos != int64(len(held)) {
			t.Fatalf("got %+v, %v, want the entry at %d", at, err, len(held))
		}
		if first, ok := places[at.ID]; ok {
			t.Fatalf("entry %s is at %d and at %d", at.ID, first, at.Pos)
		}
		places[at.ID], held = at.Pos, append(held, at.Entry)
	}
	if log.Len != int64(len(held)) || log.State != len(held) {
		t.Errorf("got %d entries, length %d and state %d", len(held), log.Len, log.State)
	}
	for id, pos := range l.acks {
		if at, ok := places[id]; !ok || at != pos {
			t.Fatalf("entry %s was acknowledged at %d: got %d, %v", id, pos, at, ok)
		}
	}
	for id, pos := range places {
		if one, ok := strings.CutSuffix(id, "a"); ok && places[one+"b"] != pos+1 {
			t.Fatalf("entry %s is at %d, and the other one of its call at %d", id, pos, places[one+"b"])
		}
	}
	for _, view := range []string{"early", "late"} {
		wantComplete(t, db, view, held)
	}
	t.Logf("%d entries, %d of them acknowledged by killed processes", len(held), len(l.acks))
}

func wantComplete(t *testing.T, db Database, view string, held []Entry) {
	t.Helper()
	sweep, err := longPipeline(db, schedule.Stop(), view), projected.ErrBehind
	for errors.Is(err, projected.ErrBehind) {
		_, err = sweep.Resume(t.Context(), longKey)
	}
	rows, rowsErr := longRows(db, view).Rows(t.Context(), longKey)
	if err := errors.Join(err, rowsErr); err != nil || !slices.Equal(rows, held) {
		t.Errorf("view %s: got %d rows, %v, want the %d entries", view, len(rows), err, len(held))
	}
	if keys := collect(t, ledgerOf(db).Behind(t.Context(), view)); len(keys) > 0 {
		t.Errorf("view %s: got %v behind, want none", view, keys)
	}
}

// fill adds the first entries, in few large commits. No view shows them yet.
func fill(t *testing.T, s Ledger, entries int) {
	const atOnce = 10_000
	log := LedgerLog{}
	for n := 0; n < entries; n += atOnce {
		next := log
		for i := n; i < min(n+atOnce, entries); i++ {
			e := Entry{ID: fmt.Sprintf("0-%07d", i), N: 1}
			next = next.Append(e.ID, e, next.State+1)
		}
		assert.Must(t, assert.Err(s.Commit(t.Context(), longKey, log, next)))
		log = mustRead(t, s, longKey)
	}
}

func ledgerOf(db Database) Ledger { return durable.NewLogOf[Ledger](db("ledger")) }

func longRows(db Database, view string) *durable.RowStore[string, Log, string, Entry] {
	return durable.NewRows[string](db(view), Of, Entry.Ident)
}

// longPipeline returns the pipeline of a process that knows these views. Each has a row for every
// entry.
func longPipeline(db Database, retry schedule.Schedule, names ...string) projected.Provided[*backends.Error, string, Entry, string, int64] {
	var views []projected.LogView[Ledger, string, string, LedgerLog]
	for _, name := range names {
		rows := longRows(db, name)
		views = append(views, projected.Tail(name, func(_ Ledger, ctx context.Context, key string, entries []backends.At[string, Entry]) []error {
			added := make([]Entry, len(entries))
			for i, at := range entries {
				added[i] = at.Entry
			}
			return rows.Put(ctx, key, added)
		}))
	}
	return projected.OnLogs(Entry.Ident,
		func(n int, e Entry, pos int64) (int, Entry, int64, bool) { return n + e.N, e, pos, true },
		func(at backends.At[string, Entry]) int64 { return at.Pos },
		retry, projected.Views(views...)).Provide(ledgerOf(db))
}

// WriteLongLog is what the processes of [LongLog] call. It writes until the process is killed, and
// prints a line for every entry that was acknowledged. It returns the error of the first call that
// fails in each of its goroutines.
func WriteLongLog(ctx context.Context, db Database) error {
	var name, views string
	if _, err := fmt.Sscan(os.Getenv(longWriter), &name, &views); err != nil {
		return fmt.Errorf("%s: %w", longWriter, err)
	}
	retry := schedule.Exponential(100 * time.Microsecond).Capped(5 * time.Millisecond).Jittered()
	call := longPipeline(db, retry, strings.Split(views, ",")...).Call
	errs := make([]error, 2)
	var all sync.WaitGroup
	for w := range errs {
		all.Go(func() {
			for n := 0; errs[w] == nil; n++ {
				id := fmt.Sprintf("%s-%d-%d", name, w, n)
				var outcomes []projected.Outcome[*backends.Error, int64]
				outcomes, errs[w] = call(ctx, longKey, []Entry{{ID: id + "a", N: 1}, {ID: id + "b", N: 1}})
				for i, o := range outcomes {
					fmt.Println(longAck+id+"ab"[i:i+1], o.Result)
				}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}
