// Command sheetsqueue lets three processes write orders to one spreadsheet, while somebody edits
// the visible sheet, and then checks that nothing was lost. It exits with 1 if something was.
//
// By default the spreadsheet is in memory, behind a local server that sometimes loses a reply. With
// -spreadsheet it is a real one, for which the program needs application-default credentials:
//
//	go run ./sheetsqueue
//	go run ./sheetsqueue -spreadsheet 1AbC... -orders 5
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sourcegraph/conc/pool"
	"google.golang.org/api/option"
	gsheets "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func main() {
	spreadsheet := flag.String("spreadsheet", "", "the id of a real spreadsheet; the default is an in-memory one")
	orders := flag.Int("orders", 40, "orders that each process writes")
	timeout := flag.Duration("timeout", 10*time.Minute, "the time limit of the command")
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("every argument must be a flag: see -h")
	}

	log.SetFlags(0)
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()
	if err := run(ctx, *spreadsheet, *orders); err != nil {
		log.Print(err)
		os.Exit(1)
	}
}

func run(ctx context.Context, id string, orders int) error {
	place, err := open(ctx, id)
	if err != nil {
		return err
	}
	defer place.shut()
	first, err := place.process(ctx)
	if err != nil {
		return err
	}
	if err := first.Initialize(ctx); err != nil {
		return fmt.Errorf("initialize: %w", err)
	}
	fmt.Println("initialised; three processes write", orders, "orders each")
	// The ids are different in each run, so that it can be repeated with the same spreadsheet.
	w := &writers{run: time.Now().UTC().Format("20060102-150405"), orders: orders}
	place.disturb()
	if err := w.write(ctx, place); err != nil {
		return err
	}
	return w.check(ctx, first)
}

// place says where the spreadsheet is.
type place struct {
	id      string
	quota   int // see sheets.Config
	options []option.ClientOption
	disturb func() // Starts the faults and the edits.
	shut    func()
}

// open returns the place of a real spreadsheet. Without an id it makes one on a local server that
// loses every seventh reply, and that somebody edits.
func open(ctx context.Context, id string) (*place, error) {
	if id != "" {
		return &place{id: id, disturb: func() {}, shut: func() {}}, nil
	}
	server := sheetstest.New(sheetstest.Options{})
	url, shut, err := server.Listen()
	if err != nil {
		return nil, err
	}
	p := &place{id: server.Create("Shop"), quota: -1, options: []option.ClientOption{option.WithEndpoint(url), option.WithoutAuthentication()}}
	person, stop := context.WithCancel(ctx)
	var editing sync.WaitGroup
	p.disturb = func() {
		server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if c.Write && c.N%7 == 0 {
				return sheetstest.Fault{Kind: sheetstest.CutAnswer}
			}
			return sheetstest.Fault{}
		})
		editing.Go(func() { scribble(person, server, p.id) })
	}
	p.shut = func() {
		stop()
		editing.Wait()
		shut()
	}
	return p, nil
}

// scribble edits the visible sheet by hand until ctx ends.
func scribble(ctx context.Context, server *sheetstest.Server, id string) {
	for i := 0; ctx.Err() == nil; i++ {
		err := server.Edit(id, func(e *sheetstest.Editor) { e.Tab("Orders").SetRow(1+i%9, 0, fmt.Sprint("by hand ", i), "oops", 99) })
		if err != nil {
			log.Print("editing: ", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// process opens the queue as another process would: with a client of its own, and without shared
// memory.
func (p *place) process(ctx context.Context) (*sheets.Queue, error) {
	service, err := gsheets.NewService(ctx, p.options...)
	if err != nil {
		return nil, fmt.Errorf("cannot make a client (are there application-default credentials?): %w", err)
	}
	return sheets.Open(service, p.id, sheets.Config{Quota: p.quota, Tables: []sheets.Table{
		{Name: "Orders", Key: "id", Columns: []string{"id", "total"}},
	}}), nil
}

// writers count what the three processes have done.
type writers struct {
	run      string
	orders   int
	answered atomic.Int64 // Transactions that were accepted.
	verdicts atomic.Int64 // Those that also have their verdict.
	resent   atomic.Int64 // Those that were submitted again after an unknown outcome.
}

func (w *writers) write(ctx context.Context, p *place) error {
	all := pool.New().WithErrors()
	for n := range 3 {
		q, err := p.process(ctx)
		if err != nil {
			return err
		}
		sweeping, stop := context.WithCancel(ctx)
		all.Go(func() error {
			_ = q.Run(sweeping, nil) // It ends with the context.
			return nil
		})
		all.Go(func() error {
			defer stop()
			callers := pool.New().WithErrors()
			for i := range w.orders {
				callers.Go(func() error { return w.order(ctx, q, fmt.Sprintf("%s/%d/%03d", w.run, n, i)) })
			}
			err := errors.Join(callers.Wait(), q.Close(ctx))
			fmt.Printf("process %d has ended; %d orders are accepted, %d of them with their verdict\n", n+1, w.answered.Load(), w.verdicts.Load())
			return err
		})
	}
	return all.Wait()
}

// order submits one order until it is accepted. That is safe because the ids are the same each
// time.
func (w *writers) order(ctx context.Context, q *sheets.Queue, id string) error {
	tx := sheets.Transaction{ID: id, Tasks: []sheets.Task{
		sheets.Insert(id, "Orders", "id", sheets.Row{"id": id, "total": len(id), "_version": 1}),
	}}
	for {
		out, err := q.Submit(ctx, tx)
		if err == nil {
			w.answered.Add(1)
			if out.Result.Verdict.Final() {
				w.verdicts.Add(1)
			}
			return nil
		}
		if refused, ok := errors.AsType[*sheets.Error](err); ok && refused.NotWritten() && refused.Code != sheets.CodeConflict || ctx.Err() != nil {
			return fmt.Errorf("order %s: %w", id, err)
		}
		w.resent.Add(1)
	}
}

// check waits until every transaction has its verdict, syncs the visible sheet, and counts the
// orders.
func (w *writers) check(ctx context.Context, q *sheets.Queue) error {
	for {
		left, err := q.Resume(ctx)
		if err != nil {
			return fmt.Errorf("resume: %w", err)
		}
		if len(left) == 0 {
			break
		}
		fmt.Println(len(left), "transactions wait for their verdict")
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * time.Second):
		}
	}
	if err := q.SyncProjection(ctx, "Orders"); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	rows, err := q.ReadCanonical(ctx, "Orders")
	if err != nil {
		return err
	}
	seen := map[any]int{}
	for _, row := range rows {
		seen[row["id"]]++
	}
	lost := 0
	for n := range 3 {
		for i := range w.orders {
			if seen[fmt.Sprintf("%s/%d/%03d", w.run, n, i)] != 1 {
				lost++
			}
		}
	}
	status, err := q.ReadTaskQueueStatus(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("%d orders written, %d resubmitted, %d lost or doubled; the queue is %s with %d done and %d failed\n",
		w.answered.Load(), w.resent.Load(), lost, status.State, status.Done, status.Failed)
	if lost > 0 || int(w.answered.Load()) != 3*w.orders {
		return errors.New("something was lost")
	}
	return nil
}
