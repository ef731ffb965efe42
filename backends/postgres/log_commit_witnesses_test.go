package postgres_test

import (
	"context"
	"fmt"
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
)

func witnessing(ctx context.Context, witnesses ...*hint.Witness) context.Context {
	return hint.With(ctx, hint.Commit{Witnesses: witnesses})
}

// Law NoDeliveryOutlivesItsSender: every way to commit checks its witnesses. One connection shows that a
// refusal affects no later commit.
func TestWitnesses(t *testing.T) {
	t.Parallel()
	checksWitnesses(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.MaxConns = 1 }))
}

func checksWitnesses(t *testing.T, pool *pgxpool.Pool) {
	ctx, db, body := t.Context(), open(t, pool, newSchema(t)), []byte("0")
	e := db.Engine("test")
	assert.Must(t, e.Register(ctx, "v"))

	// The fences of other tables stand for those of a lost history.
	senderIn := func(db *postgres.DB) func() *hint.Witness {
		fence, _, err := db.Engine("senders").CommitLog(ctx, "k", 0, body, []durable.StoredEntry{{ID: "sent", Body: body}})
		assert.Must(t, err)
		return func() *hint.Witness { return hint.NewWitness(uint64(fence)) }
	}
	own, lost := senderIn(db), senderIn(open(t, pool, newSchema(t)))

	for name, txType := range map[string]reflect.Type{"plain": nil, "tx": reflect.TypeFor[postgres.Tx](), "batch": reflect.TypeFor[*postgres.Batch]()} {
		commit := func(ctx context.Context, fence backends.Fence, added []durable.StoredEntry) (err error) {
			if txType == nil {
				_, _, err = e.CommitLog(ctx, name, fence, body, added)
			} else {
				views := storetest.TxViews("v", writeNothing)
				views[0].TxType = txType
				_, _, err = e.CommitLogWith(ctx, name, fence, body, added, views)
			}
			return err
		}
		for _, entries := range []int64{1, 1, 2} { // A new log, a single entry and a batch have different statements.
			log := assert.Value(e.ReadLog(ctx, name, nil))
			var added []durable.StoredEntry
			for pos := log.Len; pos < log.Len+entries; pos++ {
				added = append(added, durable.StoredEntry{Pos: pos, ID: fmt.Sprint(pos), Body: body})
			}

			valid, invalid := own(), lost()
			err := commit(witnessing(ctx, valid, invalid), log.Fence, added)
			assert.Equal(t, printed(name, failure.IsConflict(err), valid.Refuted(), invalid.Refuted()), name+" true false true")
			assert.Equal(t, assert.Value(e.ReadLog(ctx, name, nil)).Len, log.Len)

			if entries == 1 {
				assert.Must(t, commit(witnessing(ctx, valid), log.Fence, added))
			} else {
				assert.Must(t, commit(ctx, log.Fence, added))
			}
		}
	}

	errs := db.CreateTogether(ctx, hint.Commit{}, hint.Commit{}.Witnessed(lost()), hint.Commit{}.Witnessed(own()))
	assert.Equal(t, printed(errs[0], failure.IsConflict(errs[1]), errs[2]), "<nil> true <nil>")
}
