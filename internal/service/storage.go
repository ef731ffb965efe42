package service

import (
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/memengine"
)

// DB is goferry.DB.
type DB interface {
	Kind(name string) durable.Kind
}

// Memory is goferry.Memory.
func Memory() DB { return &memoryDB{} }

type memoryDB struct{ engines sync.Map }

func (*memoryDB) Kind(string) durable.Kind {
	panic("goferry: Memory has no Kind: pass it directly to Open or WithFaults, and use SQLite with other packages")
}

// WithFaults is goferry.WithFaults.
func WithFaults(db DB, f *faults.Faults) DB { return faultyDB{db, f} }

type faultyDB struct {
	DB
	faults *faults.Faults
}

// Storage is the data of one service.
type Storage struct {
	Engine durable.LogEngine
	Logs   *durable.LogStore[string, envelope.Head, string, *envelope.Entry] // for maintenance
	Store  envelope.Store                                                    // Logs, behind any injected faults
	poller durable.LagPoller                                                 // nil if the engine is none, or if it would bypass injected faults
}

// OpenStorage returns the namespace of db with this name. It does no I/O.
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

func newStorage(engine durable.LogEngine) Storage {
	logs := durable.NewLogWith(engine, envelope.Codecs())
	poller, _ := durable.As[durable.LagPoller](engine)
	return Storage{engine, logs, logs, poller}
}

// checkTx returns an error if the database is known to have no transactions of type t. checked is
// false if it has transactions but cannot say of which types.
func (s Storage) checkTx(t reflect.Type) (checked bool, err error) {
	engine, hasTx := durable.As[durable.TxEngine](s.Engine)
	_, chooses := engine.(durable.TxChooser)
	if _, inner := durable.As[durable.TxChooser](engine); inner && !chooses {
		return false, fmt.Errorf("%T is a durable.TxEngine around a durable.TxChooser, so it needs a ForTx method", engine)
	}
	if checker, ok := durable.As[durable.TxChecker](s.Engine); ok {
		return true, checker.CheckTx(t)
	}
	if !hasTx {
		return false, errors.New("the database has no transactions for a TxView (a wrapper must be a durable.Wrapper to keep them)")
	}
	return false, nil
}

// explain adds to a transient error of the lanes what the database is waiting for.
func (s Storage) explain(err error) error {
	failed, isFerry := errors.AsType[*ferry.Error](err)
	reporter, reports := durable.As[durable.CongestionReporter](s.Engine)
	if !isFerry || !reports || failure.IsPermanent(err) {
		return err
	}
	cause := reporter.Congestion()
	if cause == nil {
		return err
	}
	explained := *failed
	explained.Err = fmt.Errorf("%w (%s)", failed.Err, cause.Error()) // A second %w would change the class.
	return &explained
}

// checkWriting returns an error if the database has stopped writing until it is reopened.
func (s Storage) checkWriting() error {
	if reporter, ok := durable.As[durable.StopReporter](s.Engine); ok {
		if err := reporter.Stopped(); err != nil {
			return fmt.Errorf("goferry: %w", err)
		}
	}
	return nil
}
