// Package demo runs the examples: it has their flags, clients, outage, reports and closing check.
package demo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Options are the flags of an example.
type Options struct {
	Clients, Keys, Entries int
	Outage, Think          time.Duration
	Seed                   uint64
	Input, Store           string
	Brief                  bool

	// Witness is no flag. A test sets it to get the events of [Options.CountViewWrite] too.
	Witness func(faults.Event)
}

// Outcome is what a client is told of an entry.
type Outcome = projected.Outcome[*backends.Error, ledger.Answer]

// Disk is the store without its faults, for the closing check.
type Disk interface {
	Keys(ctx context.Context) iter.Seq2[string, error]
	PendingKeys(ctx context.Context) iter.Seq2[string, error]
}

// Parts are what an example brings along.
type Parts struct {
	// Intro says in two sentences what the run will show.
	Intro string
	// Note may be empty. Otherwise it follows the table of results, and explains them.
	Note string
	// ReadNext may be empty. Otherwise it ends a successful run, and names the file to read next.
	ReadNext string
	Submit   func(context.Context, ledger.Entry) (Outcome, error)
	// Close is called once nothing is pending, or when the run has failed.
	Close func(context.Context) error
	// Sweep runs the sweeper. It is nil if the example has started one, which Close stops.
	Sweep func(context.Context) error
	// Break and Heal begin and end the outage.
	Break, Heal func()
	Disk        Disk
	// Statement reads what an account on the disk adds up to.
	Statement func(ctx context.Context, account string) (ledger.Statement, error)
	// End closes the disk, after the closing check.
	End func() error
	// Check says what is wrong with the view of an account that adds up to now, and of which the
	// clients were told this.
	Check func(ctx context.Context, account string, now ledger.Statement, told *ledger.Audit) error
	// Trial may be nil. Otherwise the run also shows what batching gains. The trial's store must call
	// countCall for each of its calls.
	Trial func(ctx context.Context, o Options, countCall func()) (Trial, error)
}

// Main runs an example with the arguments of the program, and exits: with 0 if the closing check
// holds, with 1 if it does not, and with 2 if the arguments or lines of the input are wrong.
func Main(broken string, build func(context.Context, Options) (Parts, error)) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	code := Run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr, broken, build)
	stop()
	os.Exit(code)
}

func parse(args []string, stderr io.Writer) (Options, error) {
	var o Options
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.IntVar(&o.Clients, "clients", 64, "concurrent `clients`")
	flags.IntVar(&o.Keys, "keys", 20, "accounts that the generated entries are for")
	flags.IntVar(&o.Entries, "entries", 10_000, fmt.Sprintf("entries to generate; %d on a spreadsheet", sheetsEntries))
	flags.DurationVar(&o.Outage, "outage", time.Second, "how long the view is down, from a quarter of the entries on")
	flags.DurationVar(&o.Think, "think", 10*time.Millisecond, "the longest pause of a client between two entries")
	flags.Uint64Var(&o.Seed, "seed", 0, "seed of the entries and of the faults; 0 is another one each time")
	flags.StringVar(&o.Input, "input", "", "`file` of entries as JSON lines instead of generated ones; - is standard input")
	flags.StringVar(&o.Store, "store", "sqlite",
		"`where` the entries are kept: sqlite, in a temporary file; sqlite:FILE, which a later run goes on with; memory; "+
			"or, except for logs, sheets (a fake of Google Sheets) or sheets:ID (with application-default credentials)")
	flags.BoolVar(&o.Brief, "brief", false, "print a summary instead of the progress and the full report, and measure batching on one account")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if o.Clients < 1 || o.Keys < 1 || o.Entries < 0 || o.Outage < 0 || o.Think < 0 || flags.NArg() > 0 {
		err := fmt.Errorf("clients and keys must be positive, nothing else negative, and no arguments be left: %q", flags.Args())
		fmt.Fprintln(stderr, err)
		return o, err
	}
	entriesSet := false
	flags.Visit(func(f *flag.Flag) { entriesSet = entriesSet || f.Name == "entries" })
	if _, ok := spreadsheetID(o.Store); ok && !entriesSet {
		o.Entries = sheetsEntries
	}
	if o.Seed == 0 {
		o.Seed = 1 + rand.Uint64N(1e9)
	}
	return o, nil
}

// Run is [Main] without the process.
func Run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer, broken string, build func(context.Context, Options) (Parts, error)) int {
	o, err := parse(args, stderr)
	if err != nil {
		return 2
	}
	source, total, err := open(o, stdin)
	if err != nil {
		fmt.Fprintln(stderr, err)
		return 2
	}
	resetCounters()
	parts, err := build(ctx, o)
	if err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}
	r := &run{Parts: parts, options: o, broken: broken, total: total, stderr: stderr, began: time.Now()}
	r.introduce(stdout)
	badLines, err := r.writeAndCheck(ctx, source, stdout)
	err = errors.Join(err, r.End())
	switch {
	case err != nil:
		fmt.Fprintln(stderr, "FAILED:", err)
		return 1
	case badLines > 0:
		fmt.Fprintf(stderr, "%d lines were left out\n", badLines)
		return 2
	}
	return 0
}

// introduce says what the run will do.
func (r *run) introduce(stdout io.Writer) {
	if r.options.Brief {
		r.introduceBriefly(stdout)
		return
	}

	r.println(r.Intro + "\n")
	r.say("the store is %s, with simulated delays and faults (-seed %d)", describe(r.options.Store), r.options.Seed)
}

// writeAndCheck does the work, and returns how many lines were bad.
func (r *run) writeAndCheck(ctx context.Context, source iter.Seq2[ledger.Entry, error], stdout io.Writer) (badLines int, err error) {
	if err := r.readBefore(ctx); err != nil {
		return 0, errors.Join(err, r.Close(ctx))
	}
	r.phase("%d clients book entries, and send one in fifty twice", r.options.Clients)
	badLines = r.writeAll(ctx, source)

	var entries int
	var gain *comparison
	err = r.finish(ctx)
	if err == nil {
		r.phase("checking every account against what its clients were told, and every view against its account")
		entries, err = r.checkAll(ctx)
	}
	if err == nil {
		gain, err = r.compare(ctx)
	}

	if r.options.Brief {
		if err == nil {
			r.summarize(stdout, entries, gain)
		}
		return badLines, err
	}

	r.table(stdout)
	if r.Note != "" {
		fmt.Fprintf(stdout, "\n%s\n", r.Note)
	}
	if gain != nil {
		gain.print(stdout)
	}
	if err != nil {
		return badLines, err
	}

	fmt.Fprintf(stdout, "\nOK: nothing was lost or booked twice, and every view matches its account (accounts: %d, entries: %d).\n", len(r.told), entries)
	if r.ReadNext != "" {
		fmt.Fprintf(stdout, "\n%s\n", r.ReadNext)
	}
	return badLines, nil
}

// run is one run of an example.
type run struct {
	Parts
	counts
	options Options
	broken  string
	total   int // 0 if it is not known before the input ends
	stderr  io.Writer
	began   time.Time
	sweeper sync.WaitGroup
	stop    context.CancelFunc
	phases  atomic.Int64

	// downtime is nil unless a run with -brief has had its outage. Read it only after writeAll.
	downtime *downtime
}

// writeAll lets the clients write every entry of source, through the outage, and answers how many
// lines were bad.
func (r *run) writeAll(ctx context.Context, source iter.Seq2[ledger.Entry, error]) (badLines int) {
	sweeping, stop := context.WithCancel(ctx)
	r.stop = stop
	if r.Sweep != nil {
		r.sweeper.Go(func() { _ = r.Sweep(sweeping) })
	}
	r.sweeper.Go(func() { r.progress(sweeping) })
	entries := make(chan ledger.Entry)
	var clients sync.WaitGroup
	for c := range r.options.Clients {
		clients.Go(func() { r.client(ctx, c, entries) })
	}
	sent := 0
	var outage sync.WaitGroup
	for entry, err := range source {
		if err != nil {
			badLines++
			r.println(err)
			continue
		}
		select {
		case entries <- entry:
		case <-ctx.Done():
		}
		if sent++; sent == r.outageAt() {
			outage.Go(func() { r.outage(ctx) })
		}
	}
	close(entries)
	clients.Wait()
	outage.Wait()
	return badLines
}

// outageAt is the entry with which the outage begins.
func (r *run) outageAt() int { return max(r.total/4, 1) }

func (r *run) outage(ctx context.Context) {
	if r.options.Outage == 0 {
		return
	}
	r.phase("%s is down for %v; entries are still saved, and wait for it", r.broken, r.options.Outage)
	r.Break()
	if r.options.Brief {
		r.downtime = r.watchOutage(ctx)
	} else {
		_ = schedule.Sleep(ctx, r.options.Outage)
	}
	r.Heal()
	r.phase("%s is back, and catches up through new bookings and the sweeper", r.broken)
}

// finish waits until the sweeper has left nothing pending, and closes the pipeline.
func (r *run) finish(ctx context.Context) error {
	defer r.sweeper.Wait()
	defer r.stop()
	_, err := schedule.Repeat(ctx, schedule.Spaced(20*time.Millisecond), func(ctx context.Context) (int, error) {
		for _, err := range r.Disk.PendingKeys(ctx) {
			return 0, err
		}
		return 0, errDone
	})
	if errors.Is(err, errDone) {
		err = nil
	}
	return errors.Join(err, r.Close(ctx))
}

var errDone = errors.New("nothing is pending")

// readBefore notes what the accounts hold that an earlier run has left.
func (r *run) readBefore(ctx context.Context) error {
	for account, err := range r.Disk.Keys(ctx) {
		if err != nil {
			return err
		}
		before, err := r.Statement(ctx, account)
		if err != nil {
			return err
		}
		r.audit(account).Before = before
	}
	return nil
}

// checkAll compares every account with what the clients were told, and every view with its account.
// It returns the number of entries in all accounts.
func (r *run) checkAll(ctx context.Context) (entries int, err error) {
	for _, account := range slices.Sorted(maps.Keys(r.told)) {
		now, err := r.Statement(ctx, account)
		if err != nil {
			return 0, err
		}
		told := r.told[account]
		if err := errors.Join(told.Check(now), r.Check(ctx, account, now, told)); err != nil {
			return 0, fmt.Errorf("account %s: %w", account, err)
		}
		entries += now.Entries
	}
	return entries, nil
}
