package goferry

import (
	"errors"
	"reflect"
	"sync"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/memengine"
)

// DB is a database that stores logs, such as a *sqlite.DB or a *postgres.DB. Several services may
// share one. Close it after them.
type DB interface {
	// Kind returns the namespace with this name.
	Kind(name string) durable.Kind
}

// Memory returns an empty in-memory database for tests. It stores the same bytes as real databases,
// and can be opened repeatedly to simulate restarts or several processes. It does not support
// [TxView], and works only with this package: its Kind panics.
func Memory() DB { return &memoryDB{} }

type memoryDB struct{ engines sync.Map }

func (*memoryDB) Kind(string) durable.Kind {
	panic("goferry: Memory has no Kind: pass it directly to Open or WithFaults, and use SQLite with other packages")
}

// WithFaults returns db with the faults of f, such as throttling, lost replies, late writes and
// crashes, for the services that are opened on it. Use one f for each simulated process.
func WithFaults(db DB, f *faults.Faults) DB { return faultyDB{db, f} }

type faultyDB struct {
	DB
	faults *faults.Faults
}

// storage is the data of one service.
type storage struct {
	engine durable.LogEngine
	logs   *durable.LogStore[string, envelope.Head, string, *envelope.Entry] // for maintenance
	store  envelope.Store                                                    // logs, behind any injected faults
}

func openStorage(db DB, name string) storage {
	switch db := db.(type) {
	case *memoryDB:
		engine, _ := db.engines.LoadOrStore(name, memengine.New())
		return newStorage(engine.(memengine.Engine))
	case faultyDB:
		s := openStorage(db.DB, name)
		s.store = faults.Logs(db.faults, s.store).(envelope.Store)
		return s
	}
	return newStorage(db.Kind(name))
}

func newStorage(engine durable.LogEngine) storage {
	logs := durable.NewLogWith(engine, envelope.Codecs())
	return storage{engine, logs, logs}
}

// checkTx returns an error if the database is known to have no transactions of type t.
func (s storage) checkTx(t reflect.Type) error {
	switch engine := s.engine.(type) {
	case interface{ CheckTx(t reflect.Type) error }:
		return engine.CheckTx(t)
	case durable.TxEngine:
		return nil
	}
	return errors.New("the database has no transactions for a TxView")
}
