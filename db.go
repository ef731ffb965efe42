package goferry

import (
	"context"
	"errors"
	"iter"
	"reflect"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/envelope"
)

// DB is a database that stores logs, such as a *sqlite.DB or a *postgres.DB. Several services may
// share one. Close it after them.
type DB interface {
	// Kind returns the namespace with this name.
	Kind(name string) durable.Kind
}

// Memory returns an empty in-memory database for tests. It encodes values as real databases do,
// and can be opened repeatedly to simulate restarts or several processes. It does not support
// [TxView], and works only with this package: its Kind panics.
func Memory() DB { return &memoryDB{} }

type memoryDB struct{ stores sync.Map }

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

type logStore = backends.LogStore[string, envelope.Head, string, *envelope.Entry]

// maintainer is the part of a store that pipelines do not use.
type maintainer interface {
	Keys(ctx context.Context) iter.Seq2[string, error]
	Trim(ctx context.Context, key string, before int64) (int64, error)
}

// storage is the data of one service.
type storage struct {
	store      envelope.Store
	maintainer maintainer
	engine     durable.Kind // nil in Memory
}

func openStorage(db DB, name string) storage {
	switch db := db.(type) {
	case *memoryDB:
		store, _ := db.stores.LoadOrStore(name, memory.NewLogOf[logStore]())
		return storage{asStore(store.(logStore)), store.(maintainer), nil}
	case faultyDB:
		s := openStorage(db.DB, name)
		s.store = asStore(faults.Logs(db.faults, logStore(s.store)))
		return s
	}
	engine := db.Kind(name)
	store := durable.NewLogWith(engine, envelope.Codecs())
	return storage{store, store, engine}
}

// checkTx returns an error if the database is known to have no transactions of type t.
func (s storage) checkTx(t reflect.Type) error {
	switch engine := s.engine.(type) {
	case interface{ CheckTx(t reflect.Type) error }:
		return engine.CheckTx(t)
	case durable.TxEngine:
		return nil
	}
	return errNoTx
}

func asStore(logs logStore) envelope.Store {
	if store, ok := logs.(envelope.Store); ok {
		return store
	}
	return withoutTx{logs}
}

var errNoTx = errors.New("the database has no transactions for a TxView")

// withoutTx gives all stores one type. Open rejects the views that would call these methods.
type withoutTx struct{ logStore }

func (withoutTx) CommitWith(context.Context, string, envelope.Log, envelope.Log, string, func(context.Context, any) error) (envelope.Log, error) {
	return envelope.Log{}, errNoTx
}

func (withoutTx) MoveWith(context.Context, string, backends.Mark, backends.Move, func(context.Context, any) error) (backends.Mark, error) {
	return backends.Mark{}, errNoTx
}
