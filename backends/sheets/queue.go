package sheets

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/ferry"
)

// Config says how a process works with a queue. The zero value is usable.
type Config struct {
	// Tables are those that [Queue.Initialize] sets up. A process that does not call it needs none.
	Tables []Table
	// MaxAttempts is how many attempts a transaction has before it fails with
	// [CodeRetryLimitExceeded]. A write that the service rejects uses one, as does one that keeps
	// getting HTTP status 500 while other writes succeed. Throttling, outages, a full spreadsheet and
	// a process that stops use none. Default 3.
	MaxAttempts int
	// Lease is how long the queue waits for a transaction that other software has marked as
	// processing, or that lacks rows. One that stays pending for so long is overdue. Default 5 minutes.
	Lease time.Duration
	// Quota is how many reads, and how many writes, the API allows per minute. The queue paces its
	// requests to stay within it, so that batches grow under load. A negative value turns that off,
	// as tests against a fake may want. Default 60.
	Quota int
	// Pacer replaces Quota. Give the same one to all queues of an account, because the quota belongs
	// to the account and not to a spreadsheet. Default: one for this queue alone.
	Pacer *Pacer
	// Account is the email address of the service's credentials. The error for a spreadsheet that is
	// not shared with it names it. Default: the error names the account of the key file in
	// GOOGLE_APPLICATION_CREDENTIALS.
	Account string
	// Sync selects how visible sheets are updated. Default [SyncOff].
	Sync Sync
	// Cleanup makes [Queue.Run] call [Queue.Cleanup] with these options about a minute after it
	// starts, and then about every six hours. Default nil: the queue grows until the program cleans up.
	//
	// [Queue.Initialize] stores a MinRetention of more than 7 days in the spreadsheet, and no cleanup of any process then
	// removes a transaction sooner. So set it also in a job that calls Cleanup itself. The stored retention
	// stays until Initialize is called with another one that is not zero.
	Cleanup *CleanupOptions
	// Editors are the email addresses that may edit the protected internal sheets, besides the
	// owner and the account that protects them. [Queue.Initialize] stores Editors and WarnOnly in the
	// spreadsheet, where they apply to every process. It adds editors and never removes one.
	// Default: what is stored.
	Editors []string
	// WarnOnly protects the internal sheets by a warning only. It is for processes that run under
	// several accounts, because a protected sheet admits only its editors.
	WarnOnly bool
	// ShowInternal leaves the internal sheets visible when they are made. Default hidden.
	ShowInternal bool
	// Ferry bounds [Queue.Submit]. Three defaults are the queue's own: MaxWeight is what a request
	// holds, in bytes, BatchTimeout is three minutes, and Values is [ferry.NoValues], because one request
	// carries the transactions of many callers. An Observer also sees the waits for the quota, as calls
	// with the key "(quota)".
	Ferry ferry.Config
	_     struct{}
}

// table returns the configured table with that name, or the zero Table.
func (c Config) table(name string) Table {
	for _, t := range c.Tables {
		if t.Name == name {
			return t
		}
	}
	return Table{}
}

// Pacer keeps the requests of several queues within the quota of their account: see [Config].Pacer.
// Make one with [NewPacer]. It is safe for concurrent use.
type Pacer struct{ quota *grid.Pacer }

// NewPacer returns a pacer for so many reads, and as many writes, per minute. Zero means the API's
// default of 60, and a negative number no limit.
func NewPacer(perMinute int) *Pacer { return &Pacer{grid.NewPacer(perMinute)} }

// Sync selects how visible sheets are updated.
type Sync int

const (
	// SyncOff leaves it to calls of [Queue.SyncProjection].
	SyncOff Sync = iota
	// SyncSweeper makes [Queue.Run] do it as well.
	SyncSweeper
)

const (
	defaultMaxAttempts = 3
	defaultLease       = 5 * time.Minute
	// freshFor is how long a state is used without a read. For so long an edit of an internal sheet
	// may go unseen by a batch.
	freshFor = 2 * time.Second
)

// Queue is the write queue of one spreadsheet. Make one with [Open]. Any number of goroutines may
// use it at once, and any number of processes may have one for the same spreadsheet.
type Queue struct {
	id      string
	config  Config
	client  *grid.Client
	fence   *fence.Fence
	lanes   *ferry.Ferry[string, Transaction, submitted]
	turns   *semaphore.Weighted // held by the operation that reads and commits, see Queue.turn
	reads   *semaphore.Weighted // held by who reads the newest state, see Queue.newest
	clock   atomic.Int64        // counts what happens, to say what came first
	pacer   *grid.Pacer
	upkeep  upkeep
	size    gauge
	large   largeTables
	located map[string]located // guarded by turns: the row positions of visible sheets, by table
	wrote   bool               // guarded by turns: the call that has the turn has committed something
	// background, guarded by turns, says that background work has the turn.
	background bool

	pauses    sync.WaitGroup // the goroutines of Queue.pauseLane
	endPauses context.CancelFunc
	warned    sync.Map // the names of the tables that Queue.warnOfSize has logged
	shortRun  shortRunWatch

	mu         sync.Mutex
	applyNext  bool          // guarded by mu: the last commit appended transactions that the next one applies
	last       *state        // guarded by mu: the newest that is known, nil if the next read must be cold
	previous   *state        // guarded by mu: as last, but kept for Queue.followCleanupLocked when that is forgotten
	seen       int64         // guarded by mu: the highest commit number that was read or made
	rivals     int64         // guarded by mu: the highest number that another writer is known to have taken
	edited     int64         // guarded by mu: people's edits that were noticed and are not yet counted in the fence row
	edit       int64         // guarded by mu: the commit whose rows were edited, and are taken as they are
	suspicious bool          // guarded by mu: the next read has to show every row
	gap        time.Time     // guarded by mu: until when this process waits for others
	rested     time.Time     // guarded by mu: when this process last left room for others
	lost       time.Duration // guarded by mu: how many races in a row this process has lost
	unusedGaps int           // guarded by mu: how often this process has waited since another one committed
	// met, guarded by mu, has the other writers, and when their last commits were noticed.
	met map[string]time.Time
}

// Open returns the queue of the spreadsheet with that ID. It does no I/O. It panics, naming the
// field, if service is nil, config.MaxAttempts or config.Lease is negative, or config.Ferry,
// config.Pacer or config.Cleanup is invalid.
func Open(service *sheetsv4.Service, id string, config Config) *Queue {
	switch {
	case service == nil:
		panic("sheets: Open: service is nil")
	case config.MaxAttempts < 0:
		panic("sheets: Config.MaxAttempts is negative")
	case config.Lease < 0:
		panic("sheets: Config.Lease is negative")
	case config.Pacer != nil && config.Pacer.quota == nil:
		panic("sheets: Config.Pacer does not come from NewPacer")
	case config.Cleanup != nil && !config.Cleanup.valid():
		panic("sheets: Config.Cleanup: " + invalidCleanup)
	}
	config.MaxAttempts, config.Lease = cmp.Or(config.MaxAttempts, defaultMaxAttempts), cmp.Or(config.Lease, defaultLease)
	pacer := cmp.Or(config.Pacer, NewPacer(config.Quota)).quota
	client := grid.NewClient(service, id).PacedBy(pacer).As(config.Account)
	q := &Queue{
		id: id, config: config, client: client, met: map[string]time.Time{},
		size: gauge{lock: semaphore.NewWeighted(1)}, located: map[string]located{},
		turns: semaphore.NewWeighted(1), reads: semaphore.NewWeighted(1),
		fence: fence.New(client), pacer: pacer, upkeep: upkeep{running: semaphore.NewWeighted(1)},
	}
	q.fence.Look = func(ctx context.Context) (fence.State, error) {
		st, err := q.fresh(ctx)
		if err != nil {
			return fence.State{}, err
		}
		return st.fence, nil
	}
	q.lanes = q.newLanes()
	return q
}
