package tables_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// What a transaction does to a row is one task, whatever the calls were.
func TestRowVersions_CallsForOneRowAreJoined(t *testing.T) {
	type call = func(ctx context.Context, users tables.Table[User], u *User) error
	insert := func(ctx context.Context, users tables.Table[User], u *User) error { return users.Insert(ctx, u) }
	update := func(ctx context.Context, users tables.Table[User], u *User) error {
		u.Name += "!"
		return users.Update(ctx, u)
	}
	remove := func(ctx context.Context, users tables.Table[User], u *User) error { return users.Delete(ctx, u) }
	tests := []struct {
		name   string
		key    string
		calls  []call
		want   sheets.Operation // "" for no task
		result string           // the name afterwards, "" for no row
	}{
		{"insert and update", "bob", []call{insert, update}, sheets.OpInsert, "bob!"},
		{"insert and delete", "bob", []call{insert, remove}, "", ""},
		{"insert, delete and insert", "bob", []call{insert, remove, insert}, sheets.OpInsert, "bob"},
		{"two updates", "ann", []call{update, update}, sheets.OpUpdate, "Ann!!"},
		{"update and delete", "ann", []call{update, remove}, sheets.OpDelete, ""},
		{"delete and update", "ann", []call{remove, update}, sheets.OpUpdate, "Ann!"},
		{"delete and insert", "ann", []call{remove, insert}, sheets.OpUpdate, "Ann"},
		{"delete, insert and delete", "ann", []call{remove, insert, remove}, sheets.OpDelete, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			in(t, func(w world) {
				c := w.start()
				before := w.queued()
				assert.Must(w, c.db.Transact(w.Context(), func(tx *tables.Tx) error {
					users := c.users.In(tx)
					u := &User{ID: tt.key, Name: tt.key}
					if tt.key == "ann" {
						u = w.find(c, "ann")
					}
					for _, f := range tt.calls {
						if err := f(w.Context(), users, u); err != nil {
							return err
						}
					}
					if found, err := users.Find(w.Context(), tt.key); (err == nil) != (tt.result != "") || err == nil && found.Name != tt.result {
						w.Errorf("in the transaction: got %+v, %v, want name %q", found, err, tt.result)
					}
					return nil
				}))
				rows := w.server.Rows(w.id, queueTitle)[1+before:]
				if len(rows) > 1 || (tt.want == "") != (len(rows) == 0) || len(rows) == 1 && rows[0][5] != string(tt.want) {
					w.Errorf("tasks: got %v, want one %q", rows, tt.want)
				}
				if found, err := c.users.Find(w.Context(), tt.key); (err == nil) != (tt.result != "") || err == nil && found.Name != tt.result {
					w.Errorf("afterwards: got %+v, %v, want name %q", found, err, tt.result)
				}
			})
		})
	}
}

// An object that is not what is in the table is refused with both versions, and nothing is sent.
func TestRowVersions_OutdatedObjectsAreRefused(t *testing.T) {
	in(t, func(w world) {
		a, b := w.start(), w.open()
		old, twin := w.find(b, "ann"), w.find(b, "ann")
		u := w.find(a, "ann")
		assert.Must(w, a.users.Update(w.Context(), u))
		assert.Must(w, a.users.Update(w.Context(), u)) // The object keeps up with its row.
		time.Sleep(6 * time.Second)
		before := w.queued()
		want := tables.ConflictError{Table: "Users", Key: "ann", Object: 1, Row: 3}
		err := b.users.Update(w.Context(), old)
		w.wantConflict(err, want)
		if !failure.IsConflict(err) || !errors.Is(err, &sheets.Error{Code: sheets.CodeConflict}) || strings.Contains(err.Error(), "ann") {
			w.Errorf("got %v, want a conflict that does not quote the key", err)
		}
		w.wantConflict(b.users.Delete(w.Context(), twin), want)
		w.wantConflict(b.users.Update(w.Context(), &User{ID: "ann"}), tables.ConflictError{Table: "Users", Key: "ann", Row: 3})
		w.wantConflict(b.users.Update(w.Context(), &User{ID: "bob"}), tables.ConflictError{Table: "Users", Key: "bob"})
		assert.Must(w, a.users.Delete(w.Context(), u))
		w.wantConflict(a.users.Delete(w.Context(), u), tables.ConflictError{Table: "Users", Key: "ann", Object: 3})
		if got := w.queued(); got != before+1 {
			w.Errorf("tasks: got %d, want only that of the deletion", got-before)
		}
	})
}

// If the cache hides the other write, the queue refuses the transaction. The error is the same.
func TestRowVersions_OutdatedObjectsAreRefusedByTheQueue(t *testing.T) {
	in(t, func(w world) {
		a, b := w.start(), w.open()
		old, u := w.find(b, "ann"), w.find(a, "ann")
		assert.Must(w, a.users.Update(w.Context(), u))
		w.wantConflict(b.users.Update(w.Context(), old), tables.ConflictError{Table: "Users", Key: "ann", Object: 1, Row: 2})
		w.wantConflict(b.users.Insert(w.Context(), &User{ID: "ann"}), tables.ConflictError{Table: "Users", Key: "ann", Row: 2})
		w.wantName(a, "ann", "Ann")
	})
}

// An object that is newer than what the transaction has read is no conflict.
func TestNewerObjects(t *testing.T) {
	in(t, func(w world) {
		a, b := w.start(), w.open()
		w.find(b, "ann")
		u := w.find(a, "ann")
		u.Name = "Anna"
		assert.Must(w, a.users.Update(w.Context(), u))
		u.Name = "Annabel"
		assert.Must(w, b.users.Update(w.Context(), u))
		w.wantName(b, "ann", "Annabel")
	})
}

func TestRowVersions_ChangedKeysAreRefused(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		assert.Must(w, c.users.Insert(w.Context(), &User{ID: "bob", Name: "Bob"}))
		before := w.queued()
		u := w.find(c, "ann")
		u.ID = "bob" // Both rows are at version 1.
		for _, f := range []func(context.Context, *User) error{c.users.Update, c.users.Delete} {
			if err := f(w.Context(), u); !errors.Is(err, &sheets.Error{Code: sheets.CodeInvalidTask}) && !failure.IsPermanent(err) {
				w.Errorf("got %v, want a permanent error", err)
			}
		}
		if w.queued() != before {
			w.Errorf("something was sent")
		}
		u.ID = "cid"
		assert.Must(w, c.users.Insert(w.Context(), u)) // A copy under another key.
		w.wantName(c, "cid", "Ann")
		w.wantName(c, "bob", "Bob")
	})
}

// An error of the function, or a panic, sends nothing. The tables of the transaction are of no use
// after it.
func TestUnitOfWork_TransactionsEnd(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		before, broken := w.queued(), errors.New("broken")
		var users tables.Table[User]
		run := func(f func() error) (err error) {
			defer failure.Recover(&err)
			return c.db.Transact(w.Context(), func(tx *tables.Tx) error {
				users = c.users.In(tx)
				assert.Must(w, users.Insert(w.Context(), &User{ID: "bob"}))
				return f()
			})
		}
		if err := run(func() error { return broken }); !errors.Is(err, broken) {
			w.Errorf("got %v, want the error of the function", err)
		}
		for _, f := range []func() error{func() error { panic(broken) }, func() error { return nil }} {
			_ = run(f)
			_, err := users.Find(w.Context(), "bob")
			for _, err := range []error{err, users.Insert(w.Context(), &User{ID: "cid"}), users.Update(w.Context(), &User{ID: "bob"})} {
				assert.ErrorIs(w, err, tables.ErrTxDone)
			}
		}
		if got := w.queued(); got != before+1 {
			w.Errorf("tasks: got %d, want that of the last transaction", got-before)
		}
	})
}

// A transaction over several tables is applied as a whole.
func TestUnitOfWork_TablesChangeTogether(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		buy := func(number int) error {
			return c.db.Transact(w.Context(), func(tx *tables.Tx) error {
				u, err := c.users.In(tx).Find(w.Context(), "ann")
				if err != nil {
					return err
				}
				u.Age++
				return errors.Join(
					c.users.In(tx).Update(w.Context(), u),
					c.orders.In(tx).Insert(w.Context(), &Order{Number: number, User: u.ID, Total: 1.5}),
				)
			})
		}
		assert.Must(w, buy(7))
		w.wantConflict(buy(7), tables.ConflictError{Table: "Orders", Key: "7", Row: 1})
		order, err := c.orders.Find(w.Context(), "7")
		assert.Must(w, err)
		assert.Equal(w, *order, (Order{tables.Model{Key: "7", Version: 1}, 7, "ann", 1.5}))
		assert.Equal(w, w.find(c, "ann").Age, 31)
	})
}

// Whatever becomes of the request that writes a transaction, it is applied once.
func TestUnitOfWork_LostAnswersAreSettled(t *testing.T) {
	for _, kind := range sheetstest.Kinds() {
		if kind == sheetstest.Unauthenticated || kind == sheetstest.Forbidden {
			continue // They say that nothing was written.
		}
		t.Run(string(kind), func(t *testing.T) {
			in(t, func(w world) {
				c := w.start()
				u := w.find(c, "ann")
				for range 3 {
					ctx, cancel := context.WithTimeout(w.Context(), 20*time.Second)
					w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Kind: kind})
					w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Kind: kind})
					u.Age++
					err := c.users.Update(ctx, u)
					cancel()
					if unsettled, ok := errors.AsType[*tables.UnsettledError](err); ok {
						if failure.IsNotWritten(err) || unsettled.TransactionID() == "" {
							w.Errorf("got %v, which says that nothing was written", err)
						}
						err = unsettled.Settle(w.Context())
					}
					assert.Must(w, err)
				}
				w.server.DeliverLate()
				if got := w.find(c, "ann"); got.Age != 33 || got.Version != 4 || got.Version != u.Version {
					w.Errorf("got %+v, want age 33 at version 4, as the object has it", got)
				}
			})
		})
	}
}

// A failure that proves that nothing was written is returned as it is.
func TestRefusedTransactions(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Kind: sheetstest.Forbidden} })
		time.Sleep(10 * time.Second)
		err := c.users.Insert(w.Context(), &User{ID: "bob"})
		if !failure.IsNotWritten(err) || !errors.Is(err, &sheets.Error{Code: sheets.CodeConfiguration}) && !strings.Contains(fmt.Sprint(err), "no access") {
			w.Errorf("got %v, want that there is no access", err)
		}
	})
}

// A process reads its own writes at once, and those of others when the cache is too old.
func TestConfirmedReads_SeeOwnWritesAtOnceAndOthersLater(t *testing.T) {
	in(t, func(w world) {
		a, b, uncached := w.start(), w.open(), w.open(tables.CacheFor(0))
		w.wantName(b, "ann", "Ann")
		u := w.find(a, "ann")
		u.Name = "Anna"
		assert.Must(w, a.users.Update(w.Context(), u))
		w.wantName(a, "ann", "Anna")
		w.wantName(uncached, "ann", "Anna")
		w.wantName(b, "ann", "Ann")
		time.Sleep(5 * time.Second)
		w.wantName(b, "ann", "Anna")

		w.server.ResetStats()
		w.find(b, "ann")
		if got := w.server.Stats()[sheetstest.OpGet].Calls; got != 0 {
			w.Errorf("a cached read made %d calls", got)
		}
	})
}

// What a caller does to an object changes nothing for others who read it from the cache.
func TestConfirmedReads_ObjectsAreNotShared(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		w.find(c, "ann").Name = "changed"
		for u, err := range c.users.All(w.Context()) {
			assert.Must(w, err)
			u.Name = "changed"
		}
		w.wantName(c, "ann", "Ann")
	})
}

// What is read while a write is under way is not returned after it.
func TestConfirmedReads_WritesEmptyTheCache(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		time.Sleep(time.Minute) // Until no call waits for the quota.
		u := w.find(c, "ann")
		u.Name = "Anna"
		w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Delay: time.Second}) // The one that applies the update.
		go func() {
			time.Sleep(500 * time.Millisecond)
			w.wantName(c, "ann", "Ann")
		}()
		assert.Must(w, c.users.Update(w.Context(), u))
		w.wantName(c, "ann", "Anna")
	})
}

// A task of another program may write some of the columns only.
func TestQueuedPartOfARow(t *testing.T) {
	in(t, func(w world) {
		a := w.start()
		u := w.find(a, "ann")
		part := sheets.Update("part/1", "Users", "id", 1, sheets.Row{"id": u.ID, "name": "Anna", "_version": 2})
		_, err := a.queue.EnqueueTasks(w.Context(), []sheets.Transaction{{ID: "part", Tasks: []sheets.Task{part}}}, sheets.EnqueueOptions{})
		assert.Must(w, err)
		pending, err := a.users.FindPending(w.Context(), "ann")
		assert.Must(w, err)
		if len(pending) != 1 || pending[0].Object.Name != "Anna" {
			w.Errorf("got %+v, want the new name", pending)
		}
	})
}

// Only FindPending shows what is queued. A read that asks for a transaction waits for it.
func TestConfirmedReads_WhatIsQueued(t *testing.T) {
	in(t, func(w world) {
		a, b := w.start(), w.open()
		w.wantName(b, "ann", "Ann")
		u := w.find(a, "ann")
		u.Name = "Anna"
		receipt, err := a.db.Enqueue(w.Context(), func(tx *tables.Tx) error { return a.users.In(tx).Update(w.Context(), u) })
		assert.Must(w, err)
		w.wantName(a, "ann", "Ann")
		pending, err := a.users.FindPending(w.Context(), "ann")
		assert.Must(w, err)
		if len(pending) != 1 || pending[0].Object.Name != "Anna" || pending[0].Operation != sheets.OpUpdate || pending[0].TransactionID != receipt.TransactionID {
			w.Fatalf("pending: got %+v, want the update", pending)
		}
		if err := a.users.Update(w.Context(), pending[0].Object); !failure.IsConflict(err) {
			w.Errorf("the update of a queued object: got %v, want a conflict", err)
		}
		go func() {
			time.Sleep(30 * time.Second)
			_, _ = b.queue.Resume(w.Context())
		}()
		began := time.Now()
		found, err := a.users.AtLeast(receipt).Find(w.Context(), "ann")
		assert.Must(w, err)
		if found.Name != "Anna" || time.Since(began) < 30*time.Second {
			w.Errorf("got %+v after %v, want the update after it was applied", found, time.Since(began))
		}
		if pending, err = a.users.FindPending(w.Context(), "ann"); err != nil || len(pending) != 0 {
			w.Errorf("pending afterwards: got %+v, %v, want none", pending, err)
		}
		w.server.ResetStats()
		_, err = a.users.AtLeast(receipt).Find(w.Context(), "ann")
		assert.Must(w, err)
		if got := w.server.Stats()[sheetstest.OpGet].Calls; got != 0 {
			w.Errorf("the second read made %d calls though the first one had the write", got)
		}
	})
}

// Callers who read a table at the same time share one read, also if the first of them leaves.
func TestReadsAreShared(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		time.Sleep(10 * time.Second)
		w.server.ResetStats()
		w.find(w.open(), "ann")
		alone := w.server.Stats()[sheetstest.OpGet].Calls
		w.server.ResetStats()
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: time.Second} })
		ctx, cancel := context.WithTimeout(w.Context(), 500*time.Millisecond)
		defer cancel()
		errs := make(chan error)
		for i := range 10 {
			go func() {
				ctx := ctx
				if i > 0 {
					time.Sleep(time.Duration(i) * time.Millisecond)
					ctx = w.Context()
				}
				_, err := c.users.Find(ctx, "ann")
				errs <- err
			}()
		}
		failed := 0
		for range 10 {
			if err := <-errs; err != nil {
				failed++
			}
		}
		if got := w.server.Stats()[sheetstest.OpGet].Calls; failed != 1 || got > 2*alone {
			w.Errorf("%d callers failed, and there were %d calls; want 1, and at most two reads of %d", failed, got, alone)
		}
	})
}

// Rows in the middle of a transaction come in the order of the sheet, the new ones last.
func TestAllAndCount(t *testing.T) {
	in(t, func(w world) {
		c := w.start()
		assert.Must(w, c.users.Insert(w.Context(), &User{ID: "bob"}))
		assert.Must(w, c.users.Insert(w.Context(), &User{ID: "cid"}))
		assert.Must(w, c.db.Transact(w.Context(), func(tx *tables.Tx) error {
			users := c.users.In(tx)
			var keys []string
			for u, err := range users.All(w.Context()) {
				assert.Must(w, err)
				if u.ID == "bob" {
					assert.Must(w, users.Delete(w.Context(), u))
					assert.Must(w, users.Insert(w.Context(), &User{ID: "dan"}))
				}
				keys = append(keys, u.ID)
			}
			for u, err := range users.All(w.Context()) {
				assert.Must(w, err)
				keys = append(keys, u.ID)
			}
			if n, err := users.Count(w.Context()); n != 3 || err != nil {
				w.Errorf("count: got %d, %v, want 3", n, err)
			}
			assert.EqualSlices(w, keys, []string{"ann", "bob", "cid", "ann", "cid", "dan"})
			return nil
		}))
	})
}
