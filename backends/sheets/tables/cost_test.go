package tables_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

// startWith returns a client of a table with the users u0, u1 and so on.
func (w world) startWith(users int, opts ...tables.Option) client {
	w.Helper()
	assert.Must(w, w.open().queue.Initialize(w.Context()))
	w.edit("Users", func(tab *sheetstest.TabEditor) {
		tab.InsertRows(1, users)
		for i := range users {
			tab.SetRow(1+i, 0, fmt.Sprint("u", i), "Name", 1, 1)
		}
	})
	w.server.ResetStats()
	return w.open(opts...)
}

// cost returns the traffic since its last call.
func (w world) cost() (calls int, bytes int64) {
	for _, s := range w.server.Stats() {
		calls, bytes = calls+s.Calls, bytes+s.Sent+s.Received
	}
	w.server.ResetStats()
	return calls, bytes
}

// birthday finds a user and updates it, in one transaction or in two calls.
func (w world) birthday(c client, key string, transact bool) error {
	update := func(users tables.Table[User]) error {
		u, err := users.Find(w.Context(), key)
		if err != nil {
			return err
		}
		u.Age++
		return users.Update(w.Context(), u)
	}
	if transact {
		return c.db.Transact(w.Context(), func(tx *tables.Tx) error { return update(c.users.In(tx)) })
	}
	return update(c.users)
}

func TestConcurrentUpdatesShareRequests(t *testing.T) {
	for _, transact := range []bool{false, true} {
		t.Run(fmt.Sprint("transact=", transact), func(t *testing.T) {
			if transact && testing.Short() {
				t.Skip("one variant is enough")
			}
			in(t, func(w world) {
				c := w.startWith(64)
				w.server.SetFaults(func(call sheetstest.Call) sheetstest.Fault {
					return sheetstest.Fault{Delay: time.Duration(200+call.N*73%200) * time.Millisecond}
				})
				var callers sync.WaitGroup
				for i := range 64 {
					callers.Go(func() {
						time.Sleep(time.Duration(i) * 10 * time.Millisecond)
						for range 5 {
							if err := w.birthday(c, fmt.Sprint("u", i), transact); err != nil {
								w.Errorf("update: %v", err)
							}
						}
					})
				}
				callers.Wait()
				calls, _ := w.cost()
				if t.Log(calls, "calls"); calls > 80 {
					w.Errorf("320 updates: got %d calls, want at most 80", calls)
				}
				if rows := w.table("Users"); slices.ContainsFunc(rows, func(row []any) bool { return row[2] != 6.0 }) {
					w.Errorf("got %v, want age 6 in every row", rows)
				}
			})
		})
	}
}

func TestWarmUpdateCostIsIndependentOfTableSize(t *testing.T) {
	large := 50_000
	if testing.Short() {
		large = 2000
	}
	in(t, func(w world) {
		bytes := map[int]int64{}
		for _, rows := range []int{100, large} {
			w.id = w.server.Create("Shop")
			c := w.startWith(rows)
			byRow := client{db: tables.NewDB(c.queue, tables.ReadByRow())}
			byRow.users = tables.Of[User](byRow.db)
			assert.Must(w, w.birthday(c, "u7", false))
			time.Sleep(time.Minute)
			w.cost()
			assert.Must(w, w.birthday(c, "u50", false))
			assert.Must(w, w.birthday(byRow, "u30", true))
			var calls int
			if calls, bytes[rows] = w.cost(); calls != 6 {
				w.Errorf("two updates at %d rows: got %d calls, want 6", rows, calls)
			}
		}
		if t.Log(bytes); bytes[large] > bytes[100]*3/2 {
			w.Errorf("bytes by rows: got %v, want at most 1.5 times as many", bytes)
		}
	})
}

func TestLoopOfFindsReadsTheTable(t *testing.T) {
	in(t, func(w world) {
		c := w.startWith(200)
		for i := range 200 {
			w.find(c, fmt.Sprint("u", i))
		}
		if calls, _ := w.cost(); calls > 6 {
			w.Errorf("got %d calls, want at most 6", calls)
		}
	})
}

func TestTransactionReadsOneSnapshot(t *testing.T) {
	in(t, func(w world) {
		c := w.startWith(50)
		assert.Must(w, c.db.Transact(w.Context(), func(tx *tables.Tx) error {
			inTx := client{users: c.users.In(tx)}
			w.find(inTx, "u1")
			assert.Must(w, w.birthday(c, "u30", false))
			if got := w.find(inTx, "u30").Age; got != 1 {
				w.Errorf("age: got %d, want 1, as at the first read", got)
			}
			return nil
		}))
	})
}
