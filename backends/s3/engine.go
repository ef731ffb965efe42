package s3

import (
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// engine has the records of one kind. DESIGN.md has the invariants that its methods keep.
type engine struct {
	db   *DB
	kind format.Kind
}

var (
	_ durable.Copier                          = engine{}
	_ durable.RowFinder                       = engine{}
	_ bundled.RowReader                       = engine{}
	_ bundled.RowCommitter[durable.StoredRow] = engine{}
	_ rowstore.Surveyor                       = engine{}
)

// Traits implements [bundled.Engine].
func (engine) Traits() bundled.Traits {
	return bundled.Traits{
		// A healthy batch takes a second or two if it waits for the other writers of its key.
		GatherBelow: 5 * time.Second,
		// A listing costs as much as a write.
		SweepPause: time.Minute,
		KeysAtOnce: bucket.AtOnce,
	}
}

// objects are those of one key.
type objects struct {
	*DB
	names format.Key
}

func (e engine) of(key string) objects { return e.named(format.NameOf(key)) }

func (e engine) named(name string) objects {
	return objects{e.db, format.Key{Kind: e.kind, Name: name}}
}
