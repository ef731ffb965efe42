package sheetstore_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func together(n int, do func(i int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { do(i) })
	}
	all.Wait()
}

// commit stores a pending record and returns its fence.
func commit(t *testing.T, e durable.Engine, key string, fence backends.Fence, body string) backends.Fence {
	t.Helper()
	stored, err := e.Commit(t.Context(), key, fence, durable.StoredRecord{Behind: true, Body: []byte(body)})
	assert.Must(t, err)
	return stored.Fence
}

func TestKeysShareRequests(t *testing.T) {
	t.Parallel()
	for _, profile := range profiles {
		for i, k := range storetest.Kinds(viewStore, rowStore) {
			if testing.Short() && (i > 0 || profile != sheetstest.P1) {
				continue
			}
			t.Run(fmt.Sprint(profile, "/", k.Name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newBook(t, sheetstest.Options{TB: t, Profile: profile, Faults: slow})
					write320(t, k.Of(b.engine(t)))
					if t.Log(b.calls(), "calls"); b.calls() > 100 {
						t.Errorf("320 writes: got %d calls, want at most 100", b.calls())
					}
				})
			})
		}
	}
}

// write320 lets 64 callers each write five entries to a key of their own.
func write320(t *testing.T, store storetest.Subject) {
	key := func(e storetest.Entry) string { return fmt.Sprint(e.N) }
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, key, storetest.Pipeline(store, schedule.Stop()).Call)
	together(64, func(caller int) {
		time.Sleep(time.Duration(caller) * 10 * time.Millisecond)
		for n := range 5 {
			out, err := lanes.Submit(t.Context(), storetest.Entry{ID: fmt.Sprint(n), N: caller})
			if err != nil || out.Status != projected.Projected || out.Result != n+1 {
				t.Errorf("got %+v, %v, want entry %d projected", out, err, n+1)
			}
		}
	})
	assert.Must(t, lanes.Close(t.Context()))
}

// Three processes increment one counter while every seventh call fails in some way.
func TestProcessesLoseNoUpdate(t *testing.T) {
	t.Parallel()
	faults := []sheetstest.Kind{sheetstest.CutAnswer, sheetstest.Late, sheetstest.TooManyRequests, sheetstest.Unavailable}
	for _, profile := range profiles {
		synctest.Test(t, func(t *testing.T) {
			b := newBook(t, sheetstest.Options{TB: t, Profile: profile, Quota: true})
			b.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				f := slow(c)
				if c.N%7 == 0 {
					f.Kind = faults[c.N/7%len(faults)]
				}
				return f
			})
			together(3, func(p int) {
				store := storetest.Subject{Common: viewStore(b.engine(t))}
				write := storetest.Write(schedule.Recurs(50)).Fold.Provide(store)
				for n := range 3 {
					assert.NoError(t, assert.Err(write.Call(t.Context(), "hot", []storetest.Entry{{ID: fmt.Sprint(p, "/", n)}})))
				}
			})
			if got, err := viewStore(b.engine(t)).Read(t.Context(), "hot"); err != nil || len(got.Body.Entries) != 9 {
				t.Errorf("%v: got %v, %v, want 9 entries", profile, got, err)
			}
		})
	}
}

func TestReadSeesAnotherProcessAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newBook(t, sheetstest.Options{TB: t, Profile: sheetstest.P2})
		writer, reader := b.engine(t), b.engine(t)
		var fence backends.Fence
		for range 8 { // The first commits yield to the process that initialised, and outlast stale reads.
			fence = commit(t, writer, "a", fence, "body")
			if got, err := reader.Read(t.Context(), "a"); err != nil || got.Fence != fence {
				t.Errorf("got %+v, %v, want fence %d", got, err, fence)
			}
		}
	})
}

// Another process commits between the read of a batch and its write.
func TestRemoveRowsIsFencedAcrossProcesses(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e, other := b.engine(t), b.engine(t)
		fence := commit(t, e, "a", 0, "one")
		assert.Must(t, e.Put(t.Context(), "a", []durable.StoredRow{{ID: "r", Body: []byte("row")}}))
		b.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Before: func() { commit(t, other, "a", fence, "two") }})
		var neighbour sync.WaitGroup
		neighbour.Go(func() { commit(t, e, "b", 0, "unaffected") })
		assert.ErrorIs(t, e.RemoveRows(t.Context(), "a", fence, []string{"r"}), backends.ErrConflict)
		neighbour.Wait()
		if rows, err := e.Rows(t.Context(), "a"); err != nil || len(rows) != 1 {
			t.Errorf("got %v, %v, want the row", rows, err)
		}
	})
}

func TestRejectedWritesFailAlone(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t)
		tests := []struct {
			key, body string
			want      error
		}{
			{"a", "first", nil},
			{"a", "second", backends.ErrConflict},
			{"b", strings.Repeat("secret", 10_000), backends.ErrTooLarge},
			{strings.Repeat("secret", 200), "body", backends.ErrInvalid},
			{"c", "body", nil},
		}
		together(len(tests), func(i int) {
			time.Sleep(time.Duration(i))
			_, err := e.Commit(t.Context(), tests[i].key, 0, durable.StoredRecord{Body: []byte(tests[i].body)})
			if !errors.Is(err, tests[i].want) || strings.Contains(fmt.Sprint(err), "secret") {
				t.Errorf("commit %d: got %v, want %v", i, err, tests[i].want)
			}
		})
		if status, err := b.queue(t).ReadTaskQueueStatus(t.Context()); err != nil || status.Done != 1 || status.Failed != 0 {
			t.Errorf("got %+v, %v, want one transaction, done", status, err)
		}
	})
}

func TestQueuedWriteHasUnknownOutcome(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t)
		b.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Before: func() {
			b.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Kind: sheetstest.Forbidden} })
		}})
		_, err := e.Commit(context.Background(), "a", 0, durable.StoredRecord{Body: []byte("late")})
		if err == nil || failure.IsNotWritten(err) {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		b.SetFaults(nil)
		commit(t, e, "b", 0, "applies the queue")
		if got, err := e.Read(t.Context(), "a"); err != nil || string(got.Body) != "late" {
			t.Errorf("got %+v, %v, want the late write", got, err)
		}
	})
}

func TestRowsBeyondOneRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("writes megabytes")
	}
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t)
		rows := make([]durable.StoredRow, 40)
		for i := range rows {
			rows[i] = durable.StoredRow{ID: fmt.Sprint(i), Body: []byte(strings.Repeat("x", 48_000))}
		}
		together(2, func(i int) {
			key := fmt.Sprint(i)
			assert.Must(t, e.Settle(t.Context(), key, commit(t, e, key, 0, "body"), nil, rows))
			if got, err := e.Rows(t.Context(), key); err != nil || !reflect.DeepEqual(got, rows) {
				t.Errorf("got %d rows, %v, want %d in order", len(got), err, len(rows))
			}
		})
	})
}

func TestDeleteIsAtomic(t *testing.T) {
	if testing.Short() {
		t.Skip("writes megabytes")
	}
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t)
		rows, ids := make([]durable.StoredRow, 1300), make([]string, 1300)
		for i := range rows {
			ids[i] = fmt.Sprint(i)
			rows[i] = durable.StoredRow{ID: ids[i], Body: []byte("row")}
		}
		fence := commit(t, e, "a", 0, "body")
		assert.Must(t, e.Put(t.Context(), "a", rows))
		if err := e.Delete(t.Context(), "a", fence); !errors.Is(err, backends.ErrTooLarge) {
			t.Fatalf("got %v, want %v", err, backends.ErrTooLarge)
		}
		assert.Must(t, e.RemoveRows(t.Context(), "a", fence, ids[1000:]))
		equals(t, rows[:1000])(e.Rows(t.Context(), "a"))
		assert.Must(t, e.Delete(t.Context(), "a", fence))
		equals[[]durable.StoredRow](t, nil)(e.Rows(t.Context(), "a"))
	})
}
