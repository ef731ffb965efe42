package outboxes

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// scenario says who takes part, and what may go wrong. Crashes need no choice of their own: the laws are checked after
// every request, and a process may be left parked until all others have ended.
type scenario struct {
	batches []string // One process submits each. The empty batch is a sweep.
	cached  []string // One process with a cache submits each, as batches that are separated by spaces.
	badRow  string   // The ID whose row always fails.
	faults  int
	retries int // 0 means 1.
	config  outbox.Config
	inOrder string // If it is set, the state must always be a prefix of it.

	atomic       bool // The processes with a cache use outbox.Atomic, and not an engine.
	mayNotRebase bool // The scenario is not about projections that leave rows.
}

// world is an explore.World with one key.
type world struct {
	scenario
	write     outbox.Pipeline[string, string, string]
	processes []*process
	options   []option

	body   string
	record record // body, decoded
	rows   map[string]string
	late   []lateWrite

	trace     []option
	violation string
	rebased   bool // A projection has saved its progress in a newer record.
	guessed   bool // A commit has skipped its read.
	repeats   repeats
}

// repeats counts how often in a row a process has sent a failed request again, at the most.
type repeats struct{ finds, commits int }

type record struct {
	Outbox  []outbox.Entry[string]
	Version int
	State   string
}

type lateWrite struct {
	request string
	apply   func() (string, error)
}

// option is a process's request with its fault or, without a process, the arrival of a late write.
type option struct {
	request string
	process *process
	fault   fault
	late    int
}

func (o option) String() string {
	if o.process == nil {
		return fmt.Sprintf("\n%s arrives late", o.request)
	}
	return fmt.Sprintf("\n%s: %s %s", o.process.name, o.request, o.fault)
}

// start adds a process that submits batch with the five requests of a table.
func (w *world) start(batch string) {
	w.spawn(func(p *process) { w.run(p, strings.Split(batch, "")) })
}

// idle is the request with which a process lets others write between two of its calls.
const idle = "idle"

// startCached adds a process that submits batches to an [engine], or with a sixth request.
func (w *world) startCached(batches []string) {
	w.spawn(func(p *process) {
		var table outbox.Table[string] = outbox.OnEngine[string](engine{process: p})
		if w.atomic {
			table = outbox.Atomic(p, p.commit)
		}

		call := w.write.Provide(table).Call
		for _, batch := range batches {
			_, _ = p.send(idle, func() (string, error) { return "", nil })
			w.submit(p, call, strings.Split(batch, ""))
		}
	})
}

// spawn adds a process, and runs it up to its first request.
func (w *world) spawn(run func(*process)) {
	p := &process{world: w, name: fmt.Sprint("p", len(w.processes)+1)}
	p.advance, p.crash = iter.Pull(func(yield func(string) bool) {
		p.yield = yield
		run(p)
	})

	p.request, _ = p.advance()
	w.processes = append(w.processes, p)
}

func (w *world) run(p *process, ids []string) {
	write := w.write
	landed.SetOnProvide(&write.Fold, nil) // This wrapper only tells the table which state is being projected.
	write.Project = func(_ outbox.Table[string], ctx context.Context, key string, r outbox.Record[string, string]) (map[string]error, error) {
		return w.write.Project(projection{p, r.State}, ctx, key, r)
	}

	if len(ids) == 0 {
		_, _ = write.Provide(p).Resume(context.Background(), "k") // A sweep promises nothing to a caller.
		return
	}

	w.submit(p, write.Provide(p).Call, ids)
}

// submit makes one call of p, and checks its answers.
func (w *world) submit(p *process, call func(context.Context, string, []string) ([]outbox.Outcome[string], error), ids []string) {
	before := w.record.State
	p.observed += before // Histories that differ in it are judged differently.

	outcomes, _ := call(context.Background(), "k", ids) // A call that fails promises nothing.
	acknowledged := ""                                  // The latest state that the answers so far have shown.
	for i, outcome := range outcomes {
		if outcome.Result.Rejection != nil {
			_, _, rejection := step(before, ids[i])
			w.require(rejection != nil, "a rejection is not from an old state")
			_, _, rejection = step(acknowledged, ids[i])
			w.require(rejection != nil, "the answers of a batch fit one order")
			continue
		}

		row := outcome.Result.Row
		acknowledged = max(acknowledged, row)
		w.require(strings.HasSuffix(row, ids[i]) && strings.HasPrefix(w.record.State, row), "an answer has the committed row")
		w.require(outcome.Status != projected.Projected || w.rows[ids[i]] == row, "a projected input has its row")
	}
}

// projection is the table as one projection sees it.
type projection struct {
	*process
	state string // That of the record which it was given.
}

func (p projection) Swap(_ context.Context, _, token string, body []byte, pending bool) (string, error) {
	w := p.world
	state := w.decode(string(body)).State
	w.require(state == w.decode(token).State, "a projection keeps the state")
	w.require(pending || state == p.state, "a projection clears only the marker of its own record")

	next, err := p.swap(token, body, pending)
	w.rebased = w.rebased || (err == nil && state != p.state)
	return next, err
}

func (w *world) decode(body string) (r record) {
	w.require(json.Unmarshal([]byte(body), &r) == nil, "a record is JSON")
	return r
}

// store replaces the record, and checks the laws of that step.
func (w *world) store(body string, pending bool) {
	next := w.decode(body)
	w.require(next.Version == w.record.Version+1, "the version counts the writes")
	w.require(strings.HasPrefix(next.State, w.record.State), "no commit is undone")
	w.require(pending == (len(next.Outbox) > 0), "the marker says whether rows wait")
	w.require(w.inOrder == "" || strings.HasPrefix(w.inOrder, next.State), "a batch is applied in its order")

	for i, id := range strings.Split(next.State, "") {
		entry := outbox.Entry[string]{ID: id, Row: next.State[:i+1]}
		w.require(strings.Count(next.State, id) == 1, "an input is applied once")
		w.require(slices.Contains(next.Outbox, entry) || w.rows[id] == entry.Row, "an entry leaves only after its row is written")
	}
	w.body, w.record = body, next
}

func (w *world) require(holds bool, law string) {
	if !holds && w.violation == "" {
		w.violation = law
	}
}

func (w *world) Offer() int {
	w.options = w.options[:0]
	for _, p := range w.processes {
		for _, f := range w.faultsOf(p.request) {
			w.options = append(w.options, option{request: p.request, process: p, fault: f})
		}
	}
	for i, write := range w.late {
		w.options = append(w.options, option{request: write.request, late: i})
	}
	return len(w.options)
}

func (w *world) faultsOf(request string) []fault {
	switch {
	case request == "":
		return nil
	case w.faults == 0, request == idle:
		return []fault{answered}
	case strings.HasPrefix(request, "read"):
		return []fault{answered, refused}
	}
	return []fault{answered, refused, lost, delayed}
}

func (w *world) Option(i int) string { return w.options[i].String() }

func (w *world) Take(i int) bool {
	o := w.options[i]
	w.trace = append(w.trace, o)

	if o.process == nil {
		_, _ = w.late[o.late].apply()
		w.late = slices.Delete(w.late, o.late, o.late+1)
		return w.violation == ""
	}

	if o.fault != answered {
		w.faults--
	}
	o.process.fault = o.fault
	o.process.request, _ = o.process.advance()
	return w.violation == ""
}

func (w *world) Identity() uint64 {
	hash := fnv.New64a()
	fmt.Fprintln(hash, w.body, w.rows, w.faults)
	for _, p := range w.processes {
		if p.request != "" {
			fmt.Fprintln(hash, p.name, p.observed)
		}
	}
	for _, write := range w.late {
		fmt.Fprintln(hash, write.request)
	}
	return hash.Sum64()
}

// End checks that one sweep finishes the work, once the table is healthy.
func (w *world) End() {
	w.badRow, w.faults = "", 0
	w.start("")
	for w.Offer() > 0 {
		w.Take(0)
	}
	w.require(len(w.record.Outbox) == 0 && len(w.rows) == len(w.record.State), "a sweep finishes the rows")
}
