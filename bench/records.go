package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// cell is one way to write records.
type cell struct {
	name, label    string // A cell without a label is not published.
	writers, batch int
	hot            bool // All writers write to one key. Otherwise each has its own.
	lanes          bool // Through a ferry.
	view           bool // Each commit is followed by a projection of its rows.
	maxGroup       int
}

var cells = []cell{
	{name: "seq1", label: "One writer", writers: 1, batch: 1},
	{name: "seq64", label: "One writer, batches of 64", writers: 1, batch: 64},
	{name: "proj64", label: "The same, with a row view", writers: 1, batch: 64, view: true},
	{name: "64 keys", label: "64 writers on separate keys", writers: 64, batch: 1},
	{name: "64 keys ungrouped", writers: 64, batch: 1, maxGroup: 1},
	{name: "hot8", label: "8 writers on one key", writers: 8, batch: 1, hot: true},
	{name: "hot8 lanes", label: "The same, through a lane", writers: 8, batch: 1, hot: true, lanes: true},
}

func cellOf(name string) cell {
	return cells[slices.IndexFunc(cells, func(c cell) bool { return c.name == name })]
}

// inMemory has no engine, so it shows the cost of goferry and of this program.
var inMemory = engine{"memory", "Memory", true, func(context.Context, string, *closers) (opener, error) {
	return func(string, int) (*database, error) {
		return &database{work: func() (none [3]uint64) { return none }}, nil
	}, nil
}}

var records = suite.Section{
	Name: "records", Page: report.Readme, Rounds: 3, Window: load.Window{Warm: 150 * time.Millisecond, Measure: 700 * time.Millisecond},
	Suites: recordsOn(inMemory, onSQLite, onPostgres, onEtcd, onOneEtcd),
	Summary: func(t *report.Tables, r suite.Result) {
		if label := cellOf(r.Workload).label; label != "" {
			t.Row("entries/s", label).Set(r.Database, r.Rate("goferry"))
		}
	},
}

func recordsOn(engines ...engine) (suites []suite.Suite) {
	var workloads []suite.Workload
	for _, c := range cells {
		workloads = append(workloads, suite.Workload{Name: c.name, Contenders: []string{"goferry"}})
	}
	for _, e := range engines {
		suites = append(suites, e.suite(workloads, measureRecords))
	}
	return suites
}

// measureRecords returns counts that are per commit, and include the projections.
func measureRecords(ctx context.Context, t trial) (_ load.Sample, err error) {
	c := cellOf(t.workload)
	db, err := t.open(c.maxGroup)
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, db.close()) }()
	p := &probe{rowStore: newMemoryRows()}
	if db.records != nil {
		p.rowStore = durable.NewRowsWith(db.records, body.rows, entry.ident, codecs)
	}
	before := db.work()
	s, err := c.measure(ctx, t.Window, p)
	if err != nil {
		return s, err
	}
	after, commits := db.work(), float64(p.commits.Load())
	for i, name := range []string{"writes", "transactions", "statements"} {
		s.Counts[name] = float64(after[i]-before[i]) / commits
	}
	s.Counts["conflicts"], s.Counts["all commits"] = float64(p.conflicts.Load())/commits, commits
	return s, nil
}

// measure runs the writers, and checks that the store holds what was acknowledged.
func (c cell) measure(ctx context.Context, w load.Window, p *probe) (load.Sample, error) {
	keys := keysOf("key", c.writers)
	if c.hot {
		keys = keys[:1]
	}
	write := p.writer(c.view)
	if c.lanes {
		lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(entry) string { return keys[0] }, write)
		defer lanes.Close(ctx)
		write = func(ctx context.Context, _ string, batch []entry) ([]uint64, error) {
			out, err := lanes.Submit(ctx, batch[0])
			return []uint64{out}, err
		}
	}
	sums := make([]atomic.Uint64, len(keys))
	s, err := load.Run(ctx, w, load.Group{Callers: c.writers, Request: func(ctx context.Context, writer, n int) error {
		batch, ids := make([]entry, c.batch), make([]uint64, c.batch)
		for i := range batch {
			ids[i] = uint64(writer+1)<<32 + uint64(n*c.batch+i)
			batch[i].ID = ids[i]
			sums[writer%len(keys)].Add(ids[i])
		}
		outs, err := write(ctx, keys[writer%len(keys)], batch)
		if err == nil && !slices.Equal(outs, ids) {
			return fmt.Errorf("got the outputs %v, want %v", outs, ids)
		}
		return err
	}})
	for i := 0; i < len(keys) && err == nil; i++ {
		err = p.verify(ctx, keys[i], sums[i].Load(), c.view)
	}
	s.PerSecond *= float64(c.batch)
	return s, err
}

// rowStore has the methods that every engine offers.
type rowStore interface {
	backends.RowStore[string, body, uint64, entry]
	ProjectRows(ctx context.Context, key string, r record) (map[uint64]error, error)
	Rows(ctx context.Context, key string) ([]entry, error)
}

type memoryRows struct {
	*memory.RowStore[string, body, uint64, entry]
}

func newMemoryRows() memoryRows { return memoryRows{memory.NewRows[string](body.rows, entry.ident)} }

func (m memoryRows) ProjectRows(ctx context.Context, key string, r record) (map[uint64]error, error) {
	return projected.Rows(backends.RowsOf(body.rows), memoryRows.Missing, memoryRows.Put, memoryRows.Clear)(m, ctx, key, r)
}

// probe counts the commits of a store.
type probe struct {
	rowStore
	commits, conflicts atomic.Int64
}

// read drops the entries that are no longer needed, and any spare capacity, because add appends in place.
func (p *probe) read(ctx context.Context, key string) (record, error) {
	r, err := p.Read(ctx, key)
	if !r.Behind {
		r.Body.Last = nil
	}
	r.Body.Recent, r.Body.Last = slices.Clip(r.Body.Recent), slices.Clip(r.Body.Last)
	return r, err
}

func (p *probe) commit(ctx context.Context, key string, read, next record) (record, error) {
	stored, err := p.Commit(ctx, key, read, next)
	if p.commits.Add(1); errors.Is(err, backends.ErrConflict) {
		p.conflicts.Add(1)
	}
	return stored, err
}

func (p *probe) project(ctx context.Context, key string, r record) (projected.Projection[uint64], error) {
	return p.ProjectRows(ctx, key, r)
}

// writer returns a pipeline that retries without a delay, to show what that costs on a hot key.
func (p *probe) writer(view bool) func(context.Context, string, []entry) ([]uint64, error) {
	step := func(r record, input entry) (record, uint64, bool) {
		next, out, changed := add(r.Body, input)
		return record{Fence: r.Fence, Body: next, Behind: view}, out, changed
	}
	commit := fold.New[*backends.Error](entry.ident, (*probe).read, step, (*probe).commit, schedule.Forever())
	if !view {
		return commit.Provide(p).Call
	}
	write := projected.New(commit, record.Pending, (*probe).project).Provide(p)
	return func(ctx context.Context, key string, batch []entry) (ids []uint64, err error) {
		outcomes, err := write.Call(ctx, key, batch)
		for _, o := range outcomes {
			ids, err = append(ids, o.Result), errors.Join(err, o.Err)
		}
		return ids, err
	}
}

var errLostOrDoubled = errors.New("an entry was lost or doubled")

func (p *probe) verify(ctx context.Context, key string, sum uint64, view bool) error {
	r, errRecord := p.Read(ctx, key)
	rows, errRows := p.Rows(ctx, key)
	var inRows uint64
	for _, row := range rows {
		inRows += row.ID
	}
	if err := errors.Join(errRecord, errRows); err != nil || r.Body.Sum == sum && (!view || inRows == sum) {
		return err
	}
	return fmt.Errorf("%s: %w", key, errLostOrDoubled)
}

const (
	entrySize = 100
	recent    = 128 // So many IDs, 1 KiB, are kept to find duplicates.
)

// entry is an input, and also a row of the view.
type entry struct {
	ID   uint64
	Text [entrySize - 8]byte
}

func (e entry) ident() uint64 { return e.ID }

type body struct {
	Sum    uint64 // Of all IDs.
	Recent []uint64
	Last   []entry // The entries that the view may lack. Without a view, those of the last write.
}

type record = backends.Record[body]

func add(b body, input entry) (body, uint64, bool) {
	if slices.Contains(b.Recent, input.ID) {
		return b, input.ID, false
	}
	return body{b.Sum + input.ID, append(b.Recent[max(len(b.Recent)-recent+1, 0):], input.ID), append(b.Last, input)}, input.ID, true
}

func (b body) rows() iter.Seq2[uint64, entry] {
	return func(yield func(uint64, entry) bool) {
		for i := 0; i < len(b.Last) && yield(b.Last[i].ID, b.Last[i]); i++ {
		}
	}
}

// codecs are binary, because with JSON the figures would mostly show the cost of encoding/json.
var codecs = durable.RowCodecs[string, body, uint64, entry]{
	Bodies: codec.Codec[body, []byte]{Encode: encodeBody, Decode: decodeBody},
	Rows: codec.Codec[entry, []byte]{
		Encode: func(e entry) ([]byte, error) { return appendEntry(nil, e), nil },
		Decode: func(stored []byte) (entry, error) { return entryAt(stored), nil },
	},
}

func encodeBody(b body) ([]byte, error) {
	var head [1 + recent]uint64
	head[0] = b.Sum
	copy(head[1+recent-len(b.Recent):], b.Recent)
	stored, err := binary.Append(make([]byte, 0, 8*len(head)+entrySize*len(b.Last)), binary.BigEndian, head[:])
	for _, e := range b.Last {
		stored = appendEntry(stored, e)
	}
	return stored, err
}

func decodeBody(stored []byte) (body, error) {
	head := make([]uint64, 1+recent)
	n, err := binary.Decode(stored, binary.BigEndian, head)
	b := body{Sum: head[0], Recent: head[1:]}
	for e := range slices.Chunk(stored[n:], entrySize) {
		b.Last = append(b.Last, entryAt(e))
	}
	return b, err
}

func appendEntry(stored []byte, e entry) []byte {
	return append(binary.BigEndian.AppendUint64(stored, e.ID), e.Text[:]...)
}

func entryAt(stored []byte) entry {
	return entry{ID: binary.BigEndian.Uint64(stored), Text: [entrySize - 8]byte(stored[8:])}
}
