package retention_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/schedule"
)

func TestAPassVisitsEveryPage(t *testing.T) {
	t.Parallel()
	runWithEachListing(t, "three pages", func(db *database, p *process) {
		keys := db.fillKeys(5)
		p.pageSize = 2
		p.pass()
		assert.Equal(db, p.keysOf("expire"), strings.Join(keys, " "))
	})
}

func TestAnInterruptedPassResumesAtItsFirstUnfinishedVisit(t *testing.T) {
	t.Parallel()
	for hanging := range 7 {
		runCase(t, fmt.Sprint(hanging), func(db *database) {
			var keys []string
			for i := range 7 {
				keys = append(keys, fmt.Sprint("open", i)) // These stay due until a pass has ended.
				db.fill(keys[i], ancient)
			}
			first := db.process().removing()
			first.pageSize = 3
			first.on("read", keys[hanging], call.hang)
			first.start()()
			assert.Equal(db, first.logged.String(), "")

			second := db.process().removing()
			second.pageSize = 3
			second.pass()
			assert.Equal(db, second.keysOf("read"), strings.Join(keys[hanging:], " "))
			assert.Equal(db, len(second.callsOf("list")), 3-hanging/3)
			assert.Equal(db, second.health(), "")
		})
	}
}

// Each call of a visit fails in turn.
func TestAFailedVisitIsReportedAndRepeated(t *testing.T) {
	t.Parallel()
	ops := []string{"read", "entries", "ids", "expire", "secure", "expire", "drop previous", "remove"}
	faults := []struct {
		name    string
		do      func(call) error
		lasting bool
		want    string
	}{
		{"an error", fail, true, "broken"},
		{"a call that hangs", call.hang, true, "deadline exceeded"},
		{"a brief outage", func(call) error { return &backends.Error{Class: backends.ErrRefused} }, false, ""},
	}
	for _, fault := range faults {
		for step, op := range ops {
			runCase(t, fault.name+"/"+op, func(db *database) {
				db.fill("k", ancient, ancient)
				db.upgraded("k", ancient, 2)
				db.trim(shop, "k", 1)
				p, calls := db.process().removing(), 0
				p.before = func(c call) error {
					if c.key != "k" {
						return nil
					}
					calls++
					if calls == step+1 || fault.lasting && calls > step {
						return fault.do(c)
					}
					return nil
				}

				began := time.Now()
				p.pass()
				if fault.lasting {
					assert.Contains(db, p.health(), skipped("k", ""))
					assert.Contains(db, p.health(), fault.want)
					for _, later := range strings.Split(p.opsOn("k"), ", ")[step:] {
						assert.Equal(db, later, op)
					}
					assert.Equal(db, time.Since(began) <= 30*time.Second, true)

					p.heal()
					p.passAfter(interval)
				}
				assert.Equal(db, db.ids("k"), "")
				assert.Equal(db, p.health(), "")
			})
		}
	}
}

func TestSkippedKeysAreCountedAndTheFirstIsNamed(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(3)
		p := db.process()
		p.before = func(c call) error {
			if c.is("secure") && c.key != "k000" {
				return errors.New(strings.Repeat("x", 600))
			}
			return nil
		}

		p.pass()
		assert.Equal(db, p.health(), `the last pass has skipped 2 keys, such as "k001": `+strings.Repeat("x", 500))
		assert.Contains(db, p.logged.String(), `msg="goferry: retention has skipped keys" keys=2 first="\"k001\": xxx`)
	})
}

func TestTheRateCountsCallsAndEntries(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, ancient, ancient, ancient, ancient, ancient, 0)
		db.trim(shop, "k", 2)
		p := db.process()
		p.Pace = pace.New(1)

		began := time.Now().Add(-time.Second) // The allowance of one second is there at once.
		p.pass()
		var paid []time.Duration
		for _, c := range p.callsThat(func(c call) bool { return c.key == "k" }) {
			paid = append(paid, c.at.Sub(began)/time.Second)
		}
		assert.Equal(db, p.opsOn("k"), "read, entries, ids, expire, secure, expire")
		assert.EqualSlices(db, paid, []time.Duration{10, 20, 30, 40 + 2, 50 + 2, 60 + 2 + 4})
	})
}

func TestAWorkerThatIsStoppedWhileItWaitsForItsRateMakesNoMoreCalls(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{15 * time.Second, 35 * time.Second} {
		runCase(t, after.String(), func(db *database) {
			db.fillKeys(1)
			p := db.process()
			p.Pace = pace.New(1)
			stop := p.start()
			sleep(after)

			before := p.opsOn("k000")
			stop()
			assert.Equal(db, p.opsOn("k000"), before)
			assert.Equal(db, db.ids("k000"), "0 1")
		})
	}
}

// listing is an engine that lists keys which have no log, so that their visits are a single read.
type listing struct {
	durable.Expirer
	keys int
}

func (l listing) ListLogs(context.Context, string) (keys []string, next string, _ error) {
	for i := range l.keys {
		keys = append(keys, fmt.Sprintf("%05d", i))
	}
	return keys, "", nil
}

func hangReads(c call) error {
	if c.is("read") {
		return c.hang()
	}
	return nil
}

func TestTheRateDecidesHowManyVisitsRunAtOnce(t *testing.T) {
	t.Parallel()
	for rate, want := range map[int]int{0: 4, 25_000: 10, 1_000_000: 32} {
		runCase(t, fmt.Sprint(rate), func(db *database) {
			p := db.process()
			p.Rate, p.Data.Engine, p.before = rate, listing{p.Data.Engine, 200}, hangReads
			p.start()
			sleep(time.Second - tick)
			assert.Equal(db, len(p.callsOf("read")), want)

			// After a second a visit stops counting, but only 64 may do so.
			sleep(time.Millisecond)
			assert.Equal(db, len(p.callsOf("read")), 2*want)
			sleep(25 * time.Second)
			assert.Equal(db, len(p.callsOf("read")), want+64)
		})
	}
}

func TestASlowDatabaseGetsNoMoreVisitsAtOnce(t *testing.T) {
	t.Parallel()
	// Only visits that succeed show how long one takes.
	for result, want := range map[error]int{nil: 4, errBroken: 8} {
		runCase(t, fmt.Sprint(result), func(db *database) {
			const slow, each = 40, 900 * time.Millisecond
			p := db.process()
			p.Retry, p.Data.Engine = schedule.Stop(), listing{p.Data.Engine, 100}
			p.before = func(c call) error {
				if c.is("read") && c.key < fmt.Sprintf("%05d", slow) {
					time.Sleep(each)
					return result
				}
				return hangReads(c)
			}

			p.start()
			sleep(slow/4*each + 1500*time.Millisecond)
			assert.Equal(db, len(p.callsOf("read")), slow+want)
		})
	}
}

func TestTenThousandVisitsOvertakeOneThatHangs(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.Data.Engine = listing{p.Data.Engine, 10_100}
		p.on("read", "00000", call.hang)

		p.start()
		sleep(time.Second)
		assert.Equal(db, len(p.callsOf("read")), 10_002)
	})
}

func TestTheContextOfACallEndsWithIt(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(2)
		p := db.process()
		p.on("read", "k001", call.hang)
		p.start()
		sleep(time.Second)

		running := p.callsThat(func(c call) bool { return c.ctx.Err() == nil })
		assert.Equal(db, db.ids("k000"), "1")
		assert.Equal(db, len(running), 1)
	})
}
