package sheets

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

// What a process remembers after its own commit is what another one reads, and the fence row counts what
// stands in the queue.
func TestAProcessRemembersWhatOthersRead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t})
		id := server.Create("book")
		open := func() *Queue {
			service, err := server.Service(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return Open(service, id, Config{Tables: []Table{
				{Name: "S", Key: "id", Columns: []string{"id", "name"}}, {Name: "Users", Key: "id", Columns: []string{"id", "name"}},
			}})
		}
		q := open()
		defer func() { _ = q.Close(context.Background()) }()
		enqueue := func(txs ...Transaction) func(context.Context) error {
			return func(ctx context.Context) error {
				_, err := q.EnqueueTasks(ctx, txs, EnqueueOptions{})
				return err
			}
		}
		process := func(most int) func(context.Context) error {
			return func(ctx context.Context) error {
				_, err := q.ProcessTaskQueue(ctx, ProcessOptions{MaxTransactions: most})
				return err
			}
		}
		users := func(id string, tasks ...Task) Transaction { return Transaction{ID: id, Tasks: tasks} }
		steps := []struct {
			name string
			do   func(context.Context) error
		}{
			{"initialised", q.Initialize},
			{"one enqueued", enqueue(newTx("a", "abc"))},
			{"more enqueued", enqueue(newTx("b", "de"), users("c", put("1", "x"), put("2", "y"), put("3", "z")), newTx("d", "f"))},
			{"two applied", process(2)},
			{"rows of two tables changed", enqueue(users("e", del("4", "y", 1), set("5", "x", 1)), newTx("f", "i"), newTx("g", "gh"))},
			{"all applied", process(0)},
			{"a row removed and added again", enqueue(users("h", del("6", "x", 2), put("7", "x"), put("8", "w")))},
			{"that applied", process(0)},
			{"submitted", func(ctx context.Context) error {
				_, err := q.Submit(ctx, users("i", set("9", "z", 1), del("10", "w", 1)))
				return err
			}},
			{"one failed", func(ctx context.Context) error {
				_, err := q.Submit(ctx, users("j", put("11", "z")))
				return err
			}},
			{"another one", func(ctx context.Context) error {
				_, err := q.Submit(ctx, users("k", set("12", "z", 1)))
				return err
			}},
			{"shown", func(ctx context.Context) error { return q.SyncProjection(ctx, "Users") }},
			{"given another run", func(ctx context.Context) error { return q.Reset(ctx, "j") }},
			{"failed again", process(0)},
		}
		for _, step := range steps {
			if err := step.do(t.Context()); err != nil {
				t.Fatalf("%s: %v", step.name, err)
			}
			known := q.last
			other := open()
			if _, err := other.readWhole(t.Context(), 0); err != nil {
				t.Fatalf("%s: %v", step.name, err)
			}
			read, rows, err := other.allRows(t.Context())
			if err != nil {
				t.Fatalf("%s: %v", step.name, err)
			}
			var counted fence.State
			describe(&counted, rows, read.tail)
			if f := read.fence; f.Head != counted.Head || f.Tail != counted.Tail || f.Counter != counted.Counter || f.Counts != counted.Counts {
				t.Errorf("%s: the fence row has %+v, the rows are %+v", step.name, f, counted)
			}
			if known != nil {
				if got, want := known.text(known.index.missing()), read.text(known.index.missing()); got != want {
					t.Errorf("%s: the process remembers\n%s, but another one reads\n%s", step.name, got, want)
				}
				known.checkPlaces(t, step.name, server, id)
			}
			time.Sleep(time.Second)
		}
	})
}

// text returns what a state says of the spreadsheet, beside its tables. Of the tasks that have ended it has
// those in the rows from the given one on.
func (s *state) text(from int) string {
	var b strings.Builder
	f := s.fence
	fmt.Fprintln(&b, f.Number, f.Token, f.Epoch, f.Head, f.Tail, f.Counter, f.Layout, f.Counts, f.Tampered, f.Foreign, f.Checksum)
	fmt.Fprintln(&b, "queue", s.queueID, s.gridRows, s.tail, s.counter, s.head())
	for _, g := range s.groups {
		fmt.Fprintln(&b, "open", g.id, g.sequence(), g.problem)
		for _, r := range g.rows {
			fmt.Fprintln(&b, r.at, r.values())
		}
	}
	fmt.Fprintln(&b, "meta", s.meta.id, s.meta.gridRows, s.meta.last)
	for _, key := range slices.Sorted(maps.Keys(s.meta.rows)) {
		fmt.Fprintln(&b, key, s.meta.rows[key])
	}
	for _, id := range slices.Sorted(maps.Keys(s.index.tasks)) {
		if fact := s.index.tasks[id]; fact.at >= from {
			fmt.Fprintf(&b, "%s %+v\n", id, fact)
		}
	}
	return b.String()
}

// checkPlaces compares where s says that keys are with the sheets of the tables.
func (s *state) checkPlaces(t *testing.T, step string, server *sheetstest.Server, id string) {
	t.Helper()
	for name, p := range s.places {
		if p.rows == nil {
			continue
		}
		rows := server.Rows(id, p.title)
		if p.last() != len(rows) {
			t.Errorf("%s: the last row of %s: got %d, want %d", step, name, p.last(), len(rows))
		}
		for i, row := range rows[1:] {
			if key := fmt.Sprint(row[0]); p.at(key) != i+2 || p.key(i+2) != key {
				t.Errorf("%s: %s is in row %d of %s, not in row %d", step, key, i+2, name, p.at(key))
			}
		}
	}
}
