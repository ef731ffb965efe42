package service

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/schedule"
)

// DB is a database with namespaces of logs: see goferry.DB.
//
// Besides the namespace with its keys, a service may use others for its timers, for package facts and for retention.
type DB interface {
	Kind(name string) durable.Kind
}

// Memory returns an empty in-memory database: see goferry.Memory.
func Memory() DB { return &memoryDB{} }

// memoryDB is the DB of [Memory]. [OpenStorage] recognizes its type, and never calls its Kind. The zero value
// is empty.
type memoryDB struct {
	engines sync.Map // a memengine.Engine for each namespace, by name
}

// Kind panics. It exists only to implement [DB], and is reached if other code is given the database.
func (*memoryDB) Kind(string) durable.Kind {
	panic("goferry: Memory has no Kind: pass it directly to Open or WithFaults, and use SQLite with other packages")
}

// WithFaults returns db with the faults of f injected into the calls of its services: see goferry.WithFaults.
func WithFaults(db DB, f *faults.Faults) DB { return faultyDB{db, f} }

// faultyDB is the DB of [WithFaults]. [OpenStorage] recognizes its type, and injects the faults.
type faultyDB struct {
	DB
	faults *faults.Faults
}

// Storage is one namespace of logs, such as the data of a service, at each level of access.
type Storage struct {
	// Engine stores the logs as bytes, and has the optional interfaces of the database.
	Engine durable.LogEngine
	// Logs adds the codecs to Engine. It is for maintenance, such as listing keys or dropping a view.
	Logs *durable.LogStore[string, envelope.Head, string, *envelope.Entry]
	// Store reads and commits through Logs, behind any injected faults.
	Store envelope.Store

	poller durable.LagPoller // nil if Engine cannot poll, or if a poll would bypass injected faults
}

// OpenStorage returns the namespace of db with this name. It does no I/O.
//
// Two calls with the same db and name give access to the same logs, so callers need not keep the result.
func OpenStorage(db DB, name string) Storage {
	switch db := db.(type) {
	case *memoryDB:
		engine, _ := db.engines.LoadOrStore(name, memengine.New())
		return newStorage(engine.(memengine.Engine))
	case faultyDB:
		s := OpenStorage(db.DB, name)
		s.Store = faults.Logs(db.faults, s.Store).(envelope.Store)
		s.poller = nil
		return s
	}
	return newStorage(db.Kind(name))
}

// newStorage returns the storage for engine, without injected faults.
func newStorage(engine durable.LogEngine) Storage {
	logs := durable.NewLogWith(engine, envelope.Codecs())
	poller, _ := durable.As[durable.LagPoller](engine)
	return Storage{Engine: engine, Logs: logs, Store: logs, poller: poller}
}

// namespace returns another namespace of the service's database.
//
// A DB that the user has implemented may have only a fixed set of namespaces, and panic for any other name. No build
// can have stored anything under such a name, so an in-memory namespace stands in for it. No other service or process
// sees what is written there: see [Service.checkSendersCanBeRecorded].
func (s *Service) namespace(name string) Storage {
	storage, err := tryStorage(s.db, name)
	if err != nil {
		return OpenStorage(&s.fallbackDB, name)
	}
	return storage
}

// tryStorage is [OpenStorage] for a namespace that db may refuse with a panic.
func tryStorage(db DB, name string) (_ Storage, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the DB has no namespace %q: %v", name, cause)
		}
	}()

	return OpenStorage(db, name), nil
}

// retry calls do, and repeats it on the service's schedule after conflicts and transient errors of the store.
func (s *Service) retry(ctx context.Context, do func(context.Context) error) error {
	_, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, do(ctx)
	})
	return err
}

// anyLog returns some log of s: see [envelope.AnyLog].
func (s Storage) anyLog(ctx context.Context) (envelope.Log, error) {
	return envelope.AnyLog(ctx, s.Logs)
}

// checkTx returns an error if the database is known to have no transactions of type t. Without an error, checked is
// false if the database has transactions but cannot say of which types.
func (s Storage) checkTx(t reflect.Type) (checked bool, err error) {
	if checker, ok := durable.As[durable.TxChecker](s.Engine); ok {
		return true, checker.CheckTx(t)
	}
	if _, hasTx := durable.As[durable.TxEngine](s.Engine); !hasTx {
		return false, errors.New("the database has no transactions for a TxView (a wrapper must be a durable.Wrapper to keep them)")
	}
	return false, nil
}

// explainCongestion takes a transient error of the lanes, and adds to its text what the database is waiting for, if the
// engine reports that. It returns any other error, and nil, unchanged.
func (s Storage) explainCongestion(err error) error {
	ferryErr, isFerryErr := errors.AsType[*ferry.Error](err)
	reporter, canReport := durable.As[durable.CongestionReporter](s.Engine)
	if !isFerryErr || !canReport || failure.IsPermanent(err) {
		return err
	}
	cause := reporter.Congestion()
	if cause == nil {
		return err
	}

	// Add only the text of the cause. Wrapping it would change the class of the error.
	explained := *ferryErr
	explained.Err = fmt.Errorf("%w (%s)", ferryErr.Err, cause.Error())
	return &explained
}

// checkWriting returns an error if the database has stopped writing until it is reopened.
func (s Storage) checkWriting() error {
	reporter, canReport := durable.As[durable.StopReporter](s.Engine)
	if !canReport {
		return nil
	}
	if err := reporter.Stopped(); err != nil {
		return fmt.Errorf("goferry: %w", err)
	}
	return nil
}
