package service_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/schedule"
)

// rollingDeployment has an old process that owns the key "a" of a slow subscription, and a writer that keeps the key
// from catching up.
type rollingDeployment struct {
	*database
	old bank

	callsMu sync.Mutex
	calls   []mailCall // guarded by callsMu
}

// mailCall is a call of the subscription.
type mailCall struct {
	by       string
	from, to int64 // the offsets of its entries
}

// mail returns the subscription of a process, each call of which takes 250 ms.
func (d *rollingDeployment) mail(process string) option {
	return withViews(service.BatchSubscription("mail", func(ctx context.Context, _ *service.Model, parts ...service.Part) error {
		rows := parts[0].Rows

		d.callsMu.Lock()
		d.calls = append(d.calls, mailCall{by: process, from: rows[0].Pos, to: rows[0].Pos + int64(len(rows))})
		d.callsMu.Unlock()

		return schedule.Sleep(ctx, 250*time.Millisecond)
	}))
}

func newRollingDeployment(db *database) *rollingDeployment {
	d := &rollingDeployment{database: db}
	d.old = db.open(d.mail("old"))
	d.old.apply("a", change{Add: 1})
	return d
}

// closeOld closes the old process while the writers take turns to add n entries, five a second. It returns the length
// of the log when Close returned.
func (d *rollingDeployment) closeOld(n int, writers ...bank) (length int64) {
	closed := background(func() error {
		err := d.old.Close(d.Context())
		length = d.log("a").Len
		return err
	})

	for i := range n {
		writers[i%len(writers)].apply("a", change{Add: 1})
		sleep(199 * time.Millisecond)
	}
	assert.NoError(d, <-closed)
	sleep(time.Second)
	return length
}

// wantEachOnce checks that the subscription has got every entry once and in order, and returns its largest call.
func (d *rollingDeployment) wantEachOnce() (largest int64) {
	d.Helper()
	d.callsMu.Lock()
	defer d.callsMu.Unlock()

	next := int64(0)
	for _, c := range d.calls {
		if c.from != next {
			d.Errorf("got %+v, want offset %d", c, next)
		}
		next = c.to
		largest = max(largest, c.to-c.from)
	}
	assert.Equal(d, next, d.log("a").Len)
	return largest
}

// Law HandoverAtClose.
func TestAClosingProcessPassesABusyKeyOn(t *testing.T) {
	for _, successors := range []int{1, 3} {
		runCase(t, fmt.Sprint(successors, " successors"), func(db *database) {
			d := newRollingDeployment(db)
			var writers []bank
			for i := range successors {
				writers = append(writers, db.open(d.mail(fmt.Sprint("new ", i))))
			}

			if length := d.closeOld(50, writers...); length > 8 {
				db.Errorf("Close returned after %d entries, want at most 8", length)
			}
			if largest := d.wantEachOnce(); largest > 3 {
				db.Errorf("%d entries have piled up, want at most 3", largest)
			}
			assert.Equal(db, db.logged("level=WARN")+db.logged("level=ERROR"), 0)
		})
	}
}

// Law HandoverAtClose: the writer lacks the view, and so relies on the closing process.
func TestAClosingProcessKeepsAKeyThatNoOtherTakes(t *testing.T) {
	run(t, func(db *database) {
		d := newRollingDeployment(db)
		d.closeOld(20, db.open())
		d.wantEachOnce()

		afterAPause := slices.DeleteFunc(d.calls, func(c mailCall) bool { return c.to-c.from < 4 })
		assert.Equal(db, len(afterAPause), 1)
	})
}

func TestAClosingProcessThatSoonCatchesUpOffersNothing(t *testing.T) {
	run(t, func(db *database) {
		d := newRollingDeployment(db)
		d.closeOld(2, db.open(d.mail("new")))

		assert.EqualSlices(db, d.calls, []mailCall{{"old", 0, 1}, {"old", 1, 3}})
	})
}

// Law HandoverAtClose: an offer would take a second from Close, and nothing shows that another process is going to
// take the key.
func TestAClosingProcessDeliversItsBacklogBeforeAnyOffer(t *testing.T) {
	const backlog = 7
	for name, test := range map[string]struct {
		own         int  // The closing process commits this many entries of the backlog, and another the rest.
		stillWrites bool // The other process goes on during Close.
	}{
		"it has committed the entries": {own: backlog, stillWrites: true},
		"it has found them pending":    {own: 0, stillWrites: true},
		"their writer has stopped":     {own: 1},
	} {
		runCase(t, name, func(db *database) {
			other := db.open()
			var stalls []string
			slow := service.Subscription("mail", func(ctx context.Context, _ *service.Model, _ ...service.Part) error {
				stalls = append(stalls, db.log("a").Marks[0].Stall)
				err := schedule.Sleep(ctx, 600*time.Millisecond)
				if test.stillWrites && len(stalls) < backlog {
					assert.NoError(db, assert.Err(other.submit("a", fmt.Sprint(len(stalls)), change{Add: 1})))
				}
				return err
			})

			b := db.open(withViews(slow))
			b.apply("a", slices.Repeat([]any{change{Add: 1}}, test.own)...)
			other.apply("a", slices.Repeat([]any{change{Add: 1}}, backlog-test.own)...)
			if test.own == 0 {
				sleep(4 * time.Second) // The key is about to be taken over.
			}

			b.close()
			assert.EqualSlices(db, stalls[:min(backlog, len(stalls))], make([]string, backlog))
		})
	}
}

// Law HandoverAtClose. Each delivery is of one entry, so one of them ends just before the last.
func TestAClosingProcessDeliversItsLastEntryBeforeAnyOffer(t *testing.T) {
	run(t, func(db *database) {
		other := db.open()
		var stalls []string
		slow := service.Subscription("mail", func(ctx context.Context, _ *service.Model, _ ...service.Part) error {
			stalls = append(stalls, db.log("a").Marks[0].Stall)
			if err := schedule.Sleep(ctx, 1010*time.Millisecond); err != nil {
				return err
			}
			return assert.Err(other.submit("a", fmt.Sprint(len(stalls)), change{Add: 1}))
		})

		b := db.open(withViews(slow))
		b.apply("a", slices.Repeat([]any{change{Add: 1}}, 4)...)
		b.close()

		assert.EqualSlices(db, stalls, make([]string, 4))
		assert.Equal(db, db.log("a").Marks[0].Stall, operator.Offered)
	})
}

func TestADeliveryThatFailsDuringCloseIsNotOffered(t *testing.T) {
	run(t, func(db *database) {
		d := newRollingDeployment(db)
		writer := db.open()
		db.once(bankName, opEntries, func() error {
			time.Sleep(300 * time.Millisecond)
			return &backends.Error{Class: backends.ErrConflict} // It leaves no stall.
		})

		if length := d.closeOld(10, writer); length > 5 {
			db.Errorf("Close returned after %d entries, want at most 5", length)
		}
		assert.Equal(db, db.log("a").Marks[0].Stall, "")
	})
}

// leaveStall leaves three entries for the subscription, and stall in its checkpoint.
func (db *database) leaveStall(stall string) {
	logs := db.logs(bankName)
	assert.Must(db, logs.Register(db.Context(), "mail"))
	db.open().apply("a", change{Add: 1}, change{Add: 1}, change{Add: 1})
	assert.Must(db, assert.Err(logs.Move(db.Context(), "a", db.log("a").Marks[0], backends.Move{Stall: stall})))
}

// Law HandoverAtClose.
func TestOnlyOneProcessTakesAnOffer(t *testing.T) {
	run(t, func(db *database) {
		db.leaveStall(operator.Offered)
		d := &rollingDeployment{database: db}
		db.open(d.mail("first"))
		db.open(d.mail("second"))

		sleep(time.Second)
		assert.EqualSlices(db, d.calls, []mailCall{{"first", 0, 3}})
	})
}

func TestAKeyIsTakenOverIfItsSuccessorCrashes(t *testing.T) {
	run(t, func(db *database) {
		db.leaveStall(operator.Taken)
		d := &rollingDeployment{database: db}

		assert.Must(db, db.open(d.mail("next")).WaitIdle(db.Context()))
		d.wantEachOnce()
	})
}

// Law HandoverAtClose.
func TestAnOfferIsNoFailureThatAnOperatorCanDiscard(t *testing.T) {
	for _, stall := range []string{operator.Offered, operator.Taken} {
		run(t, func(db *database) {
			db.leaveStall(stall)
			before := db.log("a").Marks

			assert.NoError(db, db.logs(bankName).Retry(db.Context(), "a", "mail"))
			assert.ErrorIs(db, db.logs(bankName).Discard(db.Context(), "a", "mail", 0), backends.ErrInvalid)
			assert.EqualSlices(db, db.log("a").Marks, before)
		})
	}
}
