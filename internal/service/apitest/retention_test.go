package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
)

func retaining[S, C, E any](d goferry.Definition[S, C, E]) goferry.Definition[S, C, E] {
	d.Retention = goferry.Retention{Entries: 10 * time.Minute, IDs: 20 * time.Minute}
	return d
}

// kinds is a database whose engines a test can see and replace.
type kinds map[string]durable.LogEngine

func (k kinds) Kind(name string) durable.Kind { return durable.LogsOnly(k[name]) }

func newKinds() kinds {
	return kinds{"bank": memengine.New(), erase.StartsOf("bank"): memengine.New(), "goferry.retention": memengine.New()}
}

// rows counts the entries and IDs of a key.
func (k kinds) rows(t tb, kind, key string) int {
	page, err := k[kind].(durable.Expirer).Identities(t.Context(), key, 0, goferry.End)
	assert.NoError(t, err)
	return len(page)
}

func TestRetentionMustMakeSense(t *testing.T) {
	t.Parallel()
	d := bank()
	for _, d.Retention = range []goferry.Retention{{Entries: 30}, {IDs: time.Hour}, {Rate: 1}, {Entries: time.Hour, IDs: time.Minute}, {Entries: time.Hour, Rate: -1}} {
		_, err := goferry.Open(t.Context(), goferry.Memory(), d)
		assert.ErrorContains(t, err, "Retention.")
	}
	d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Second}
	open(t, goferry.Memory(), d)
	db := newKinds()
	db["bank"] = struct{ durable.LogEngine }{db["bank"]}
	_, err := goferry.Open(t.Context(), db, retaining(bank()))
	assert.ErrorContains(t, err, "durable.Expirer")
}

// Law RetentionByAge: on a busy key too, each window holds, and rows stop growing. Messages keep theirs for longer.
func TestRetentionUnderSteadyLoad(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db := newKinds()
		s := open(t, db, retaining(bank()))
		for i := range 10 * 20 {
			submit(t, s, "a", i, Transfer{"b", 0}, nil)
			if i >= 19 {
				assert.DeepEqual(t, submit(t, s, "a", i-9, Transfer{"b", 0}, nil).Offset, int64(i-9))
				submit(t, s, "a", i-19, Transfer{"b", 0}, goferry.ErrTrimmed)
			}
			if time.Sleep(time.Minute); db.rows(t, "bank", "a") > 24 || db.rows(t, "bank", "b") > 90 || db.rows(t, "goferry.retention", "bank") > 3 {
				t.Fatalf("too many rows after %d commands", i)
			}
		}
		assert.DeepEqual(t, submit(t, s, "a", 0, Transfer{"b", 0}, nil).Offset, 200)
	})
}

// Law RetentionByAge: an idle key is trimmed in this version, and not by a build that cannot read its state.
func TestRetentionKeepsTheState(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		fill(t, logsOf(open(t, db, version0(nothing))), 5, 1)
		newer := open(t, db, retaining(version1(nothing)))
		time.Sleep(15 * time.Minute)
		submit(t, newer, "k", "new", 1, nil)
		time.Sleep(15 * time.Minute)
		submit(t, newer, "k", "newer", 1, nil)
		assert.NoError(t, newer.Close(t.Context()))
		older := open(t, db, retaining(version0(nothing)))
		time.Sleep(15 * time.Minute)
		assert.ErrorContains(t, older.Health(t.Context(), time.Hour), goferry.ErrVersion.Error())
		wantState(t, open(t, db, version1(nothing)), "k", Total{7})
	})
}

// Law RetentionRepeatsNoDelivery: the checkpoint is stuck at a message to "down", so each new process
// repeats the one to "b".
func TestRetentionKeepsIDsOfStuckSenders(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db, d := newKinds(), retaining(bankWith(func(balance int, c Command) ([]Event, error) {
			if c == (Deposit{1}) {
				return nil, errBroken
			}
			return decide(balance, c)
		}))
		s := open(t, db, d)
		for i, c := range []Command{Deposit{9}, Transfer{"down", 1}, Transfer{"b", 2}} {
			submit(t, s, "a", i, c, nil)
		}
		time.Sleep(time.Minute)
		submit(t, s, "b", 1, Deposit{10}, nil)
		submit(t, s, "b", 2, Deposit{10}, nil)
		time.Sleep(100 * time.Minute)
		assert.DeepEqual(t, db.rows(t, "bank", "b"), 2) // The message and the last entry.
		assert.NoError(t, s.Close(t.Context()))
		s = open(t, db, retaining(bank()))
		time.Sleep(30 * time.Minute)
		wantState(t, s, "b", 22)
		assert.DeepEqual(t, db.rows(t, "bank", "b"), 1)
	})
}

// Law RetentionRepeatsNoDelivery: a delivery and a rejection have both seen a message as pending.
// They freeze, while another process applies it and forgets its ID.
func TestRetentionAndFrozenProcesses(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		hooked, schedule := beforeRead(db)
		frozen, err := openIdle(t.Context(), hooked, bank())
		assert.NoError(t, err)
		submit(t, frozen, "a", 0, Deposit{5}, nil)
		submit(t, frozen, "a", 1, Transfer{"k", 5}, nil)
		log, _ := logsOf(frozen).Read(t.Context(), "a")
		_, err = logsOf(frozen).Move(t.Context(), "a", log.Marks[0], backends.Move{Shown: 1, Stall: "down"})
		assert.NoError(t, err)
		deliver := readMessage(t.Context(), frozen, "a", 1)
		schedule(2, func() {
			s := open(t, db, retaining(bank()))
			settle(t, s)
			submit(t, frozen, "k", 0, Deposit{1}, nil) // It may cache this head, whose fence will stay valid.
			time.Sleep(100 * time.Minute)
			assert.NoError(t, s.Close(t.Context()))
		})
		_, err = frozen.RejectMessages(t.Context(), "a", 1, "no")
		assert.ErrorIs(t, err, goferry.ErrInvalid)
		assert.ErrorContains(t, deliver(), "expired")
		wantState(t, frozen, "k", 6)

		submit(t, frozen, "a", 2, Transfer{"k", 0}, nil) // A message that is merely late is applied.
		time.Sleep(time.Hour)
		assert.NoError(t, readMessage(t.Context(), frozen, "a", 2)())
		time.Sleep(time.Minute) // Its lanes stop.
	})
}

// troubled hangs or fails on the keys with those prefixes, and counts the calls for the others.
type troubled struct {
	memengine.Engine
	calls *atomic.Int64
}

func (e troubled) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (string, error) {
	if strings.HasPrefix(key, "hangs") {
		<-ctx.Done()
		return "", ctx.Err()
	} else if strings.HasPrefix(key, "fails") {
		return "", errBroken
	}
	e.calls.Add(1)
	return e.Engine.ExpireLog(ctx, key, entries)
}

// Law RetentionIsSharedAndBounded: three processes share one paced pass, which outlasts its lease and the
// keys that hang or fail.
func TestRetentionIsSharedPacedAndIsolated(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db, d, logged, calls := newKinds(), bank(), &strings.Builder{}, &atomic.Int64{}
		db["bank"] = troubled{memengine.New(), calls}
		s := open(t, db, d)
		for i := range 200 {
			submit(t, s, fmt.Sprint([]string{"hangs", "fails", "a", "b", "c"}[i%5], i%100), i, Deposit{1}, nil)
		}
		assert.NoError(t, s.Close(t.Context()))
		time.Sleep(2 * time.Hour)
		d.Retention, d.Logger = goferry.Retention{Entries: time.Hour, Rate: 100}, slog.New(slog.NewTextHandler(logged, nil))
		all := []*Bank{open(t, db, d), open(t, db, d), open(t, db, d)}
		time.Sleep(20 * time.Second)
		assert.DeepEqual(t, calls.Load() > 0 && calls.Load() <= 21*100/40, true) // Four calls for each key.
		submit(t, all[0], "hangs0", "more", Deposit{1}, nil)
		time.Sleep(3 * time.Minute)
		assert.DeepEqual(t, calls.Load(), 60)
		for _, s := range all {
			assert.ErrorContains(t, s.Health(t.Context(), time.Hour), "skipped 40 keys")
		}
		assert.DeepEqual(t, strings.Count(logged.String(), "retention"), 1)
		time.Sleep(270 * time.Second) // Close ends the next pass.
	})
}

// Law RetentionRepeatsNoDelivery: a late message is not applied once its sender's log has been replaced.
func TestALateMessageOfAPurgedSender(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		frozen, err := openIdle(t.Context(), db, bank())
		assert.NoError(t, err)
		submit(t, frozen, "a", 0, Transfer{"k", 0}, nil)
		deliver := readMessage(t.Context(), frozen, "a", 0)
		submit(t, frozen, "k", 0, Deposit{1}, nil)
		submit(t, frozen, "k", 1, Deposit{1}, nil)
		assert.NoError(t, errors.Join(assert.Err(frozen.Trim(t.Context(), "k", goferry.End)), purge(t.Context(), frozen, "a")))
		time.Sleep(11 * time.Minute)
		submit(t, frozen, "a", 0, Transfer{"k", 0}, nil)
		assert.ErrorContains(t, deliver(), "expired")
		time.Sleep(time.Minute) // Its lanes stop.
	})
}

// adjustable has a clock that is off by so much, and lists 150 keys at a time unless the listing is broken.
type adjustable struct {
	troubled
	off    *atomic.Int64
	broken *atomic.Bool
}

func newAdjustable() (kinds, adjustable) {
	db, e := newKinds(), adjustable{troubled{memengine.New(), &atomic.Int64{}}, &atomic.Int64{}, &atomic.Bool{}}
	db["bank"] = e
	return db, e
}

func (e adjustable) Now(context.Context) (time.Time, error) {
	return time.Now().Add(time.Duration(e.off.Load())), nil
}

func (e adjustable) ListSummaries(ctx context.Context, from string) ([]durable.LogSummary, string, error) {
	logs, _, err := e.Engine.ListSummaries(ctx, "")
	logs = slices.DeleteFunc(logs, func(l durable.LogSummary) bool { return l.Key < from })
	if e.broken.Load() {
		return nil, "", errBroken
	} else if len(logs) > 150 {
		return logs[:150], logs[150].Key, err
	}
	return logs, "", err
}

// depositTwice gives each of n keys an entry that can be trimmed, in a process that then ends.
func depositTwice(t *testing.T, db goferry.DB, d goferry.Definition[int, Command, Event], prefix string, n int) {
	s := open(t, db, d)
	for i := range 2 * n {
		submit(t, s, fmt.Sprint(prefix, i/2), i%2, Deposit{1}, nil)
	}
	assert.NoError(t, s.Close(t.Context()))
}

// Law RetentionTrustsNoSingleClock: for five seconds one clock is a day ahead.
func TestRetentionTrustsNoSingleClock(t *testing.T) {
	const day = 24 * time.Hour
	for name, tt := range map[string]struct {
		process, database time.Duration
		during, after     string
	}{
		"process":  {day, 0, "differs from that of the database by 24h", "<nil>"},
		"database": {0, day, "differs from that of the database by -24h", "in the future"},
		"only":     {day, 0, "<nil>", "<nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
				db, e := newAdjustable()
				if name == "only" {
					db["bank"] = struct{ durable.Expirer }{e} // It has no summaries either.
				}
				depositTwice(t, db, retaining(bank()), "k", 1)
				time.Sleep(tt.process + 2*time.Minute) // A pass is due by either clock.
				e.off.Store(int64(tt.database - tt.process))
				s := open(t, db, retaining(bank()))
				time.Sleep(5 * time.Second)
				assert.DeepEqual(t, submit(t, s, "k0", 0, Deposit{1}, nil).Offset, 0)
				assert.ErrorContains(t, errors.New(fmt.Sprint(s.Health(t.Context(), day))), tt.during)
				e.off.Store(0)
				assert.ErrorContains(t, errors.New(fmt.Sprint(s.Health(t.Context(), day))), tt.after)
				time.Sleep(25 * time.Minute)
				assert.DeepEqual(t, db.rows(t, "bank", "k0"), 1)
				assert.NoError(t, s.Health(t.Context(), 0))
			})
		})
	}
}

type readOnly struct{ memengine.Engine }

func (readOnly) CommitLog(context.Context, string, backends.Fence, []byte, []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	return 0, nil, errBroken
}

// Law RetentionIsSharedAndBounded: each cause keeps entries for longer than the policy allows.
func TestHealthReportsAPolicyThatIsNotKept(t *testing.T) {
	for want, cause := range map[string]func(*testing.T, kinds, adjustable, *goferry.Retention){
		"Rate too low": func(_ *testing.T, _ kinds, _ adjustable, r *goferry.Retention) { r.Rate = 1 },
		"behind: ":     func(_ *testing.T, _ kinds, e adjustable, _ *goferry.Retention) { e.broken.Store(true) },
		"no pass has ever begun": func(_ *testing.T, db kinds, _ adjustable, _ *goferry.Retention) {
			db["goferry.retention"] = readOnly{memengine.New()}
		},
		"dated in the future": func(t *testing.T, db kinds, _ adjustable, _ *goferry.Retention) {
			entry, head := &envelope.Entry{Time: time.Now().AddDate(1, 0, 0).UnixMicro()}, envelope.Head{State: "0"}
			assert.NoError(t, assert.Err(logsOf(open(t, db, bank())).Commit(t.Context(), "a", envelope.Log{}, envelope.Log{}.Append("0", entry, head).Append("1", entry, head))))
		},
	} {
		t.Run(want, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
				db, e := newAdjustable()
				d := retaining(bank())
				depositTwice(t, db, bank(), "k", 30)
				time.Sleep(time.Hour)
				cause(t, db, e, &d.Retention)
				s := open(t, db, d)
				time.Sleep(12 * time.Minute)
				assert.ErrorContains(t, s.Health(t.Context(), time.Minute), want)
			})
		})
	}
}

// Law RetentionIsSharedAndBounded: each program closes at once. It has time for a part of a page, and continues
// without waiting for the lease or repeating a visit. A key that hangs is not passed over unreported.
func TestRetentionInShortLivedPrograms(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		db, e := newAdjustable()
		depositTwice(t, db, bank(), "a", 200)
		depositTwice(t, db, bank(), "hangs", 1)
		depositTwice(t, db, bank(), "k", 20)
		time.Sleep(time.Hour)
		d := retaining(bank())
		d.Retention.Rate = 500
		for range 6 {
			assert.NoError(t, open(t, db, d).Close(t.Context()))
		}
		assert.DeepEqual(t, e.calls.Load(), 220)
		s := open(t, db, d)
		time.Sleep(40 * time.Second)
		assert.ErrorContains(t, s.Health(t.Context(), time.Hour), `skipped 1 keys, such as "hangs0"`)
	})
}

// The last entry expires after the others have been trimmed.
func TestRetentionRemovesThePreviousStateOfIdleKeys(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		fill(t, logsOf(open(t, db, version0(nothing))), 5, 1)
		time.Sleep(5 * time.Minute)
		d := version1(nothing)
		d.Retention.Entries = 10 * time.Minute
		s := open(t, db, d)
		submit(t, s, "k", "new", 1, nil)
		for _, kept := range []bool{true, false} {
			time.Sleep(8 * time.Minute)
			log, _ := logsOf(s).Read(t.Context(), "k")
			assert.DeepEqual(t, log.State.Previous.State != "", kept)
		}
	})
}

// Law RetentionByAge: the advice for Rate holds if each pass finds one entry of every key, and in the
// worst case, where each entry causes visits of its own as it passes both windows.
func TestRetentionAtTheAdvisedRate(t *testing.T) {
	const window = 60
	for _, keys := range []int{window / 3, 3 * window} {
		synctest.Test(t, func(t *testing.T) {
			db, d, rows := newKinds(), bank(), 0
			d.Retention = goferry.Retention{Entries: window * time.Second, IDs: 2 * window * time.Second, Rate: 200}
			d.Finished = func(int) bool { return false }
			s := open(t, db, d)
			for i := range 12 * window {
				submit(t, s, fmt.Sprint(i%keys), i, Deposit{1}, nil)
				time.Sleep(time.Second)
			}
			for key := range keys {
				rows += db.rows(t, "bank", fmt.Sprint(key))
			}
			if most := max(keys, 2*window) + 2*window/3; rows > most { // Passes begin every third of this window.
				t.Errorf("%d entries and IDs of %d keys remain, want at most %d", rows, keys, most)
			}
			assert.NoError(t, s.Health(t.Context(), time.Second))
		})
	}
}

// Law RetentionByAge: the advice for Rate holds for finished keys, here two a second with two entries each.
func TestFinishedKeysAtTheAdvisedRate(t *testing.T) {
	const window, perSecond = 60, 2
	synctest.Test(t, func(t *testing.T) {
		d := bank()
		d.Messages = nil
		d.Retention = goferry.Retention{Entries: window * time.Second, IDs: 2 * window * time.Second, Rate: perSecond * 100}
		d.Finished = func(int) bool { return true }
		s := open(t, newKinds(), d)

		for key := range 12 * window * perSecond {
			submit(t, s, fmt.Sprint(key), 1, Deposit{1}, nil)
			submit(t, s, fmt.Sprint(key), 2, Deposit{1}, nil)
			time.Sleep(time.Second / perSecond)
		}

		keys, err := s.ListKeys(t.Context(), "", "", 1000)
		assert.NoError(t, err)
		if most := 3 * window * perSecond; len(keys) > most {
			t.Errorf("%d keys remain, want at most %d", len(keys), most)
		}
		assert.NoError(t, s.Health(t.Context(), time.Second))
	})
}
