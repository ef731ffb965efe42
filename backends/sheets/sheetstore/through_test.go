package sheetstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type rowCommitter = bundled.RowCommitter[durable.StoredRow]

func TestRequestsOfABatch(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t)
		tests := []struct {
			name    string
			ledger  ledger
			key, id string
			want    int
		}{
			{"a new key", newLedger(e), "a", "1", 4},
			{"a known key", newLedger(e), "a", "2", 4},
			{"a duplicate", newLedger(e), "a", "1", 1},
			{"two writes", newLedger(outboxtest.InTwoWrites(e)), "a", "3", 8}, // The wrapper also reads the rows separately.
			{"after two writes", newLedger(e), "a", "4", 4},
			{"a window", newLedgerWith(e, outbox.Config{Window: 5}), "b", "1", 4},
		}
		for _, test := range tests {
			b.ResetStats()
			test.ledger.mustProject(t, test.key, test.id, test.id+"'")
			if got := b.writes(); got != test.want {
				t.Errorf("%s: got %d writes, want %d", test.name, got, test.want)
			}
		}
		assert.Equal(t, newLedger(e).audit(t, "a"), 8)
	})
}

func TestCommitWithRowsIsFenced(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e, other := b.engine(t), b.engine(t)
		write := func(fence backends.Fence, id, body string) (backends.Fence, error) {
			rows := []durable.StoredRow{{ID: id, Body: []byte(body)}}
			return e.(rowCommitter).CommitWithRows(t.Context(), "a", fence, []byte(body), rows)
		}

		first, err := write(0, "r", "one")
		assert.Must(t, err)
		second, err := write(first, "r", "two")
		assert.Must(t, err)
		assert.ErrorIs(t, assert.Err(write(0, "stale", "x")), backends.ErrConflict)
		assert.ErrorIs(t, assert.Err(write(first, "stale", "x")), backends.ErrConflict)
		equals(t, durable.StoredRecord{Fence: second, Body: []byte("two")})(e.Read(t.Context(), "a"))
		equals(t, []durable.StoredRow{{ID: "r", Body: []byte("one")}})(e.Rows(t.Context(), "a"))

		// Another process deletes the key between the read of the batch and its write.
		b.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Before: func() { assert.NoError(t, other.Delete(t.Context(), "a", second)) }})
		assert.ErrorIs(t, assert.Err(write(second, "overtaken", "x")), backends.ErrConflict)

		again, err := write(0, "r", "again")
		assert.Must(t, err)
		assert.ErrorIs(t, assert.Err(write(first, "stale", "x")), backends.ErrConflict)
		equals(t, durable.StoredRecord{Fence: again, Body: []byte("again")})(e.Read(t.Context(), "a"))
		equals(t, []durable.StoredRow{{ID: "r", Body: []byte("again")}})(e.Rows(t.Context(), "a"))
	})
}

func TestCommitWithRowsWritesNothingUnlessAllFits(t *testing.T) {
	if testing.Short() {
		t.Skip("encodes megabytes")
	}
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t).(rowCommitter)
		tests := []struct{ body, rows, rowSize int }{{1, 500, 1}, {1, 40, 48_000}, {1, 1, 50_000}, {50_000, 1, 1}}
		for _, test := range tests {
			rows := []durable.StoredRow{{ID: "fits", Body: []byte("row")}}
			for _, id := range numbered(test.rows) {
				rows = append(rows, durable.StoredRow{ID: id, Body: []byte(strings.Repeat("x", test.rowSize))})
			}

			_, err := e.CommitWithRows(t.Context(), "a", 0, []byte(strings.Repeat("x", test.body)), rows)
			assert.ErrorIs(t, err, backends.ErrRefused)
			assert.ErrorIs(t, err, backends.ErrTooLarge)
		}
		assert.Equal(t, b.transactions(t), 0)
	})
}

func TestTooManyRowsTakeTwoSteps(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 501 rows")
	}
	withBook(t, func(t *testing.T, b book) {
		l := newLedger(b.engine(t))
		withoutTime := func(w Wallet, d Deposit) (Wallet, Row, error) { // With times, the rows would not fit the outbox's cell.
			return deposit(w, Deposit{ID: d.ID, Cents: d.Cents})
		}
		l.write = outbox.New(func(d Deposit) string { return d.ID }, withoutTime, outbox.Config{})
		l.mustProject(t, "a", numbered(501)...)
		assert.Equal(t, l.audit(t, "a"), 501)
		assert.Equal(t, b.transactions(t), 3) // The commit, and the rows in two parts.
	})
}

func TestMissingRowsTableTakesTwoSteps(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		l := newLedgerWith(b.open(t).Kind("half"), outbox.Config{Window: 5})
		outcomes, err := l.call(t.Context(), "a", "1")
		assert.Must(t, err)
		assert.Equal(t, outcomes[0].Status, projected.Committed)
	}, sheetstore.Tables("half")[0])
}

// forEachFault runs test for faults of the two requests that change something: the append to the queue and the apply.
func forEachFault(t *testing.T, test func(t *testing.T, b book, nth int, fault sheetstest.Kind)) {
	t.Parallel()
	faults := []sheetstest.Kind{sheetstest.CutAnswer, sheetstest.Late, sheetstest.Unavailable, sheetstest.TooManyRequests, sheetstest.HangApplied}
	if testing.Short() {
		faults = faults[:1]
	}

	for request, nth := range map[string]int{"append": 3, "apply": 4} {
		for _, fault := range faults {
			t.Run(fmt.Sprint(request, "/", fault), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					test(t, newBook(t, sheetstest.Options{TB: t, Profile: sheetstest.P2}), nth, fault)
				})
			})
		}
	}
}

func TestOneWriteSurvivesALostReply(t *testing.T) {
	forEachFault(t, func(t *testing.T, b book, nth int, fault sheetstest.Kind) {
		l := newLedger(b.engine(t))
		b.Inject(sheetstest.OpBatchUpdate, nth, sheetstest.Fault{Kind: fault})

		l.mustProject(t, "a", "1", "2")
		assert.Equal(t, l.audit(t, "a"), 2)
		assert.Equal(t, b.transactions(t), 1)
	})
}

func TestCrashLeavesAllOrNothing(t *testing.T) {
	forEachFault(t, func(t *testing.T, b book, nth int, fault sheetstest.Kind) {
		// Nothing of the first process gets through after the fault.
		b.failAfter(nth, fault, sheetstest.Forbidden)
		_, answer := newLedger(b.engine(t)).call(t.Context(), "a", "1", "2")
		b.SetFaults(nil)

		next := newLedger(outboxtest.InTwoWrites(b.engine(t)))
		if balance := next.audit(t, "a"); balance != 2 && (balance != 0 || answer == nil) {
			t.Errorf("got a balance of %d after the answer %v", balance, answer)
		}
		if failure.IsNotWritten(answer) {
			t.Errorf("got %v, want an unknown outcome", answer)
		}

		// The transaction may still be in the queue, ahead of these.
		next.mustProject(t, "a", "2", "3")
		next.mustProject(t, "a", "1")
		assert.Equal(t, next.audit(t, "a"), 3)
	})
}

func TestOneWriteKeepsWaitingRows(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		l := newLedger(outboxtest.InTwoWrites(b.engine(t)))
		assert.Must(t, assert.Err(l.write.Fold.Provide(l.table).Call(t.Context(), "a", []Deposit{{"waits", "a", 1, time.Now()}})))

		newLedger(b.engine(t)).mustProject(t, "a", "new")
		assert.Equal(t, l.audit(t, "a"), 2)
	})
}

func TestProcessesWithOneWriteAndWithTwoShareAKey(t *testing.T) {
	if testing.Short() {
		t.Skip("makes hundreds of API calls")
	}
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
				engine := b.engine(t)
				if p == 0 {
					engine = outboxtest.InTwoWrites(engine)
				}

				l := newLedgerWith(engine, outbox.Config{Retry: schedule.Recurs(50)})
				for _, shared := range numbered(3) {
					assert.NoError(t, assert.Err(l.call(t.Context(), "hot", shared, fmt.Sprint(p, "/", shared))))
				}
			})
			assert.Equal(t, newLedger(b.engine(t)).audit(t, "hot"), 12)
		})
	}
}

func TestThrottleDoesNotCauseTwoSteps(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		// The throttle begins after the pipeline's read, and lasts longer than the queue retries a request.
		b.failAfter(1, sheetstest.None, sheetstest.TooManyRequests)
		time.AfterFunc(150*time.Second, func() { b.SetFaults(nil) })

		newLedger(b.engine(t)).mustProject(t, "a", "1")
		assert.Equal(t, b.transactions(t), 1)
	})
}

// spy is a wrapper of an engine that notes its calls.
type spy struct {
	durable.Engine
	calls []string
}

func (s *spy) Unwrap() any { return s.Engine }

func (s *spy) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	s.calls = append(s.calls, "Read")
	return s.Engine.Read(ctx, key)
}

func (s *spy) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	s.calls = append(s.calls, "FindRows")
	return s.Engine.(durable.RowFinder).FindRows(ctx, key, ids)
}

func (s *spy) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	s.calls = append(s.calls, "Commit")
	return s.Engine.Commit(ctx, key, fence, next)
}

var _ durable.Wrapper = (*spy)(nil)

func TestWrapperSeesEveryCall(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		wrapper := &spy{Engine: b.engine(t)}
		newLedger(wrapper).mustProject(t, "a", "1")
		assert.Equal(t, strings.Join(wrapper.calls, " "), "Read FindRows Commit")
	})
}

func TestLongIDIsRejectedBeforeTheCommit(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e, long := b.engine(t), strings.Repeat("x", 1000)
		outboxtest.LimitsIDs(t, e, long[:998], long)

		_, err := newLedger(e).call(t.Context(), "a", long)
		assert.ErrorIs(t, err, backends.ErrInvalid)
		equals(t, durable.StoredRecord{})(e.Read(t.Context(), "a"))
	})
}

func TestLookupRejectsOnlyIDsThatNoRowCanHave(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e := b.engine(t)
		tests := []struct {
			key, id string
			fits    bool
		}{
			{"k", "", true},
			{"k", " =1/%\x00\xff", true},
			{"k", strings.Repeat("x", 998), true},
			{"k", strings.Repeat("x", 999), false},
			{"k", strings.Repeat("語", 998), true},
			{"k", strings.Repeat("<", 998), true},
			{"k", strings.Repeat("𝄞", 499), true},
			{"k", strings.Repeat("𝄞", 500), false},
			{"k", strings.Repeat("\n", 741), true},
			{"k", strings.Repeat("\n", 742), false},
			{"/", strings.Repeat("x", 996), true},
			{"/", strings.Repeat("x", 997), false},
		}
		together(len(tests), func(i int) {
			test := tests[i]
			_, findErr := e.(durable.RowFinder).FindRows(t.Context(), test.key, []string{test.id})
			putErr := e.Put(t.Context(), test.key, []durable.StoredRow{{ID: test.id, Body: []byte("row")}})
			if (findErr == nil) != test.fits || (putErr == nil) != test.fits {
				t.Errorf("ID %d: got %v and %v, want success: %v", i, findErr, putErr, test.fits)
			}
		})
	})
}

// Earlier releases committed such IDs.
func TestLongIDInTheOutboxStaysADuplicate(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		e, long := b.engine(t), strings.Repeat("x", 1000)
		commit(t, e, "a", 0, fmt.Sprintf(`{"outbox":[{"id":%q,"row":{"ID":"","Balance":1}}],"version":1,"state":{"Balance":1}}`, long))

		outcomes, err := newLedger(e).call(t.Context(), "a", long, "new")
		assert.Must(t, err)
		assert.Equal(t, outcomes[0].Result.Duplicate, true)
		assert.Equal(t, outcomes[0].Status, projected.Committed)
		assert.Equal(t, outcomes[1].Status, projected.Projected)
	})
}
