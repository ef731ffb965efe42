package postgres_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// repairBalance adds 100 cents to the account "0", and leaves the column fence alone.
const repairBalance = `UPDATE SCHEMA.record SET body = convert_to(jsonb_set(convert_from(body, 'UTF8')::jsonb, '{state,Cents}',
	to_jsonb((convert_from(body, 'UTF8')::jsonb #>> '{state,Cents}')::bigint + 100))::text, 'UTF8') WHERE key = '0'`

// auditRecords adds triggers as audits often have them. Their EXCEPTION blocks are subtransactions.
const auditRecords = `CREATE TABLE SCHEMA.trail (key text);
	CREATE FUNCTION SCHEMA.note() RETURNS trigger LANGUAGE plpgsql AS
		'BEGIN INSERT INTO SCHEMA.trail VALUES (NEW.key); RETURN NEW; EXCEPTION WHEN OTHERS THEN RETURN NEW; END';
	CREATE TRIGGER early BEFORE INSERT OR UPDATE ON SCHEMA.record FOR EACH ROW EXECUTE FUNCTION SCHEMA.note();
	CREATE TRIGGER late AFTER INSERT OR UPDATE ON SCHEMA.record FOR EACH ROW EXECUTE FUNCTION SCHEMA.note()`

// onEachRecordTable runs a subtest for each form that an operator may have given to the table record.
func onEachRecordTable(t *testing.T, test func(t *testing.T, db *postgres.DB)) {
	t.Run("plain", func(t *testing.T) { test(t, newDB(t, nil)) })
	t.Run("partitioned", func(t *testing.T) { test(t, newPartitionedDB(t, map[string]string{"record": "key"})) })
	t.Run("audited", func(t *testing.T) {
		db := newDB(t, nil)
		run(t, admin, db.In(auditRecords))
		test(t, db)
	})
}

// openPaymentsCalling is openPayments with a step that first calls during.
func openPaymentsCalling(t *testing.T, store *receiptStore, during func()) *paymentOutbox {
	t.Helper()
	step := func(a outboxtest.Account, p outboxtest.Payment) (outboxtest.Account, outboxtest.Receipt, error) {
		during()
		return outboxtest.Book(a, p)
	}
	return openOutbox(t, outbox.New(outboxtest.Payment.Ident, step, outbox.Config{}), store, keyOfPayment)
}

func TestARepairInSQLOutlivesTheCache(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		onEachRecordTable(t, func(t *testing.T, db *postgres.DB) {
			payments := openPayments(t, storeOf(db))
			payCents(t, payments, "a", "b")

			run(t, admin, db.In(repairBalance))
			assert.Equal(t, payCents(t, payments, "c"), 103)

			// Under a savepoint, xmin is the ID of a subtransaction.
			run(t, admin, db.In("BEGIN; SAVEPOINT a; "+repairBalance+"; RELEASE a; COMMIT"))
			assert.Equal(t, payCents(t, payments, "d"), 204)
		})
	})
}

func TestARepairInSQLOutlivesABatchThatHasRead(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		onEachRecordTable(t, func(t *testing.T, db *postgres.DB) {
			payCents(t, openPayments(t, storeOf(db)), "a")

			repair := sync.OnceFunc(func() { assert.NoError(t, assert.Err(admin.Exec(t.Context(), db.In(repairBalance)))) })
			assert.Equal(t, payCents(t, openPaymentsCalling(t, storeOf(db), repair), "b"), 102)
		})
	})
}

func TestAnUpdateInSQLMakesEachWriteConflict(t *testing.T) {
	t.Parallel()
	onEachRecordTable(t, func(t *testing.T, db *postgres.DB) {
		ctx, e, body := t.Context(), db.Engine("test"), []byte("body")
		one, two := outboxtest.StoredRows("a"), outboxtest.StoredRows("a", "b")

		writes := map[string]func(key string, fence backends.Fence) error{
			"Commit": func(key string, fence backends.Fence) error {
				return assert.Err(e.Commit(ctx, key, fence, durable.StoredRecord{Body: body}))
			},
			"one row": func(key string, fence backends.Fence) error {
				return assert.Err(e.CommitWithRows(ctx, key, fence, body, one))
			},
			"two rows": func(key string, fence backends.Fence) error {
				return assert.Err(e.CommitWithRows(ctx, key, fence, body, two))
			},
			"Settle":  func(key string, fence backends.Fence) error { return e.Settle(ctx, key, fence, body, one) },
			"Refuse":  func(key string, fence backends.Fence) error { return e.Refuse(ctx, key, fence, "no", true) },
			"PutView": func(key string, fence backends.Fence) error { return e.PutView(ctx, key, fence, body) },
			"Remove":  func(key string, fence backends.Fence) error { return e.RemoveRows(ctx, key, fence, []string{"a"}) },
			"Delete":  func(key string, fence backends.Fence) error { return e.Delete(ctx, key, fence) },
		}

		for key, write := range writes {
			created := assert.Value(e.Commit(ctx, key, 0, durable.StoredRecord{Behind: true, Body: body}))
			assert.Equal(t, assert.Value(e.Read(ctx, key)).Fence, created.Fence)

			assert.Value(admin.Exec(ctx, db.In("UPDATE SCHEMA.record SET body = 'repaired' WHERE key = $1"), key))
			assert.ErrorIs(t, write(key, created.Fence), backends.ErrConflict)
			assert.NoError(t, write(key, assert.Value(e.Read(ctx, key)).Fence))
		}
	})
}

// The statement's snapshot still has the old record, so the server must compare the fence again once it has the lock.
func TestARepairInSQLOutlivesAWriteThatWaitsForIt(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	config.LockTimeout = storetest.Patience
	db := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	e := db.Engine("test")
	created := assert.Value(e.Commit(ctx, "k", 0, durable.StoredRecord{Body: []byte("old")}))

	repair := assert.Value(admin.Begin(ctx))
	defer repair.Rollback(ctx)
	assert.Value(repair.Exec(ctx, db.In("UPDATE SCHEMA.record SET body = 'repaired'")))

	result := make(chan error, 1)
	go func() {
		result <- assert.Err(e.Commit(ctx, "k", created.Fence, durable.StoredRecord{Body: []byte("late")}))
	}()

	storetest.Until(t, "the write to wait", func() (waits bool) {
		const isAwaited = "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))"
		assert.Must(t, repair.QueryRow(ctx, isAwaited).Scan(&waits))
		return waits
	})
	assert.Must(t, repair.Commit(ctx))

	assert.ErrorIs(t, <-result, backends.ErrConflict)
	assert.Equal(t, string(assert.Value(e.Read(ctx, "k")).Body), "repaired")
}

// Each batch starts from the fence that the one before it has got. If that is no longer valid, the step runs twice.
func TestMaintenanceCausesNoConflict(t *testing.T) {
	maintenance := []string{
		"ANALYZE SCHEMA.record",
		"VACUUM FREEZE SCHEMA.record",
		"VACUUM FULL SCHEMA.record",
		"SELECT FROM SCHEMA.record FOR UPDATE",
		"BEGIN; SELECT FROM SCHEMA.record FOR SHARE; SAVEPOINT a; SELECT FROM SCHEMA.record FOR UPDATE; COMMIT",
		"BEGIN; " + repairBalance + "; ROLLBACK",
		"BEGIN; SAVEPOINT a; " + repairBalance + "; ROLLBACK TO a; COMMIT",
	}

	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		onEachRecordTable(t, func(t *testing.T, db *postgres.DB) {
			steps := 0
			payments := openPaymentsCalling(t, storeOf(db), func() { steps++ })
			payCents(t, payments, "first")

			for i, sql := range maintenance {
				run(t, admin, db.In(sql))

				steps = 0
				assert.Equal(t, payCents(t, payments, fmt.Sprint(i)), i+2)
				if steps != 1 {
					t.Errorf("%s: got %d runs of the step, want 1", sql, steps)
				}
			}
		})
	})
}
