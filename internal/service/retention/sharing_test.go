package retention_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/store/bundled"
)

// sharing makes p treat its engine as one that groups calls, at this rate.
func (p *process) sharing(rate int) *process {
	p.Shared = true
	p.Rate = rate
	p.Pace = pace.New(rate)
	return p
}

// fillIdleKeys gives n keys two expired entries each.
func (db *database) fillIdleKeys(n int) {
	for i := range n {
		db.fill(fmt.Sprintf("k%03d", i), ancient, ancient)
	}
}

func TestOnlyShortLogsOfASharingEngineAreVisitedManyAtOnce(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name         string
		shared       bool
		rate, length int
		want         int
	}{
		{"the default rate", true, 0, bundled.ShortLog, 100},
		{"a high rate", true, 1_000_000, 2, 128},
		{"a low rate", true, 1000, 2, 10},
		{"a very low rate", true, 200, 2, 4},
		{"long logs", true, 0, bundled.ShortLog + 1, 4},
		{"an engine that does not share", false, 0, 2, 4},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			for i := range 150 {
				db.fill(fmt.Sprint(i), slices.Repeat(ages{ancient}, test.length)...)
			}
			p := db.process().sharing(test.rate)
			p.Shared = test.shared
			p.before = hangReads

			p.start()
			sleep(time.Second - tick)
			assert.Equal(db, len(p.callsOf("read")), test.want)
		})
	}
}

func TestKeysThatAreInUseAreVisitedFewAtOnce(t *testing.T) {
	t.Parallel()
	for lastAge, want := range map[time.Duration]int{keepEntries: 4, keepEntries + tick: 100} {
		runCase(t, lastAge.String(), func(db *database) {
			for i := range 150 {
				db.fill(fmt.Sprint(i), ancient, lastAge)
			}
			p := db.process().sharing(0)
			p.before = hangReads

			p.start()
			sleep(time.Second - tick)
			assert.Equal(db, len(p.callsOf("read")), want)
		})
	}
}

func TestCallsThatWaitForTheRateContinueInBursts(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		const keys, rate = 1000, pace.DefaultRate
		db.fillIdleKeys(keys)
		p := db.process().sharing(rate)
		time.Sleep(37 * time.Millisecond) // Between two bursts.

		began := time.Now()
		p.pass()

		callsAt := map[time.Time]int{}
		calls := p.callsThat(func(c call) bool { return c.namespace == shop })
		for _, c := range calls {
			callsAt[c.at]++
		}

		// A key takes four calls of 10 and an entry. The allowance of one second is there at once.
		const want = keys*41*time.Second/rate - time.Second
		took := calls[len(calls)-1].at.Sub(began)
		assert.Equal(db, want-pace.BurstInterval < took && took < want+5*pace.BurstInterval, true)
		assert.Equal(db, len(callsAt) <= 2+int(took/pace.BurstInterval), true)
	})
}

// Close gives a pass five seconds. Many visits at once would use them up before any of them had ended.
func TestABriefProgramMakesProgressAtAnyRate(t *testing.T) {
	t.Parallel()
	for _, rate := range []int{100, 200, 1000} {
		runCase(t, fmt.Sprint(rate), func(db *database) {
			db.fillIdleKeys(200)
			stop := db.process().sharing(rate).start()
			sleep(5 * time.Second)
			stop()

			assert.Equal(db, db.ids("k000"), "1")
		})
	}
}

// Law BoundedCostOfRemoval: the commits would otherwise fill the service's lanes, and its commands
// would be rejected.
func TestFewVisitsCommitAtOnce(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, op      string
		version, want int
	}{
		{"a state of this version", "secure", 1, 120},
		{"a state of another version", "secure", 2, 4},
		{"a previous state", "drop previous", 1, 4},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			for i := range 120 {
				db.fill(fmt.Sprint(i), ancient)
				db.upgraded(fmt.Sprint(i), ancient, 1)
			}
			p := db.process().sharing(1_000_000)
			p.Version = test.version
			p.before = func(c call) error {
				if c.is(test.op) {
					time.Sleep(500 * time.Millisecond)
				}
				return nil
			}

			p.start()
			sleep(400 * time.Millisecond)
			assert.Equal(db, len(p.callsOf(test.op)), test.want)

			sleep(time.Minute)
			assert.Equal(db, len(p.callsOf(test.op)), 120)
		})
	}
}
