package retention_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestDataMustHaveExpiredByBothClocks(t *testing.T) {
	t.Parallel()
	for ahead, limit := range map[time.Duration]time.Duration{ancient: keepEntries, -time.Hour: keepEntries + time.Hour} {
		runCase(t, ahead.String(), func(db *database) {
			db.fill("k", limit+tick, limit, 0)
			p := db.process()
			p.clockAhead = ahead

			p.pass()
			assert.Equal(db, db.ids("k"), "(0) 1 2")
			assert.Contains(db, p.logged.String(), `msg="goferry: retention has found a wrong clock" error="the clock of this process differs`)
		})
	}
}

func TestWithoutAClockDataMustHaveExpiredAtThePreviousPass(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fill("k", ancient, keepEntries, 0, 0)
		p := db.process()
		p.Clock = nil

		p.pass()
		assert.Equal(db, db.ids("k"), "1 2 3")
		p.passAfter(ancient)
		assert.Equal(db, db.ids("k"), "1 2 3")
		p.passAfter(interval)
		assert.Equal(db, db.ids("k"), "3")
		assert.Equal(db, p.health(), "")
	})
}

func TestHealthReportsClocksThatCertainlyDiffer(t *testing.T) {
	t.Parallel()
	const differs = "the clock of this process differs from that of the database by "
	tests := []struct {
		ahead, latency time.Duration // The database reads its clock at the start of the call.
		want           string
	}{
		{time.Minute, 0, ""},
		{-time.Minute, 0, ""},
		{61*time.Second + tick, 0, differs + "-1m1s"},
		{-61 * time.Second, 0, differs + "1m1s"},
		{80 * time.Second, 20 * time.Second, ""},
		{81 * time.Second, 20 * time.Second, differs + "-1m1s"},
		{-time.Minute, 20 * time.Second, ""},
	}
	for _, test := range tests {
		runCase(t, test.ahead.String(), func(db *database) {
			p := db.process()
			p.clockAhead = test.ahead
			p.before = func(c call) error {
				if c.op == "now" {
					time.Sleep(test.latency)
				}
				return nil
			}
			assert.Equal(db, p.health(), test.want)
		})
	}
}

func TestAPassFromTheFutureIsReportedAndStopsNothing(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.clockAhead = ancient
		p.pass()
		p.clockAhead = 0
		assert.Equal(db, p.health(), "a recent pass is dated 100h0m0s in the future, so a clock is or was wrong")

		db.fill("k", ancient, 0)
		p.passAfter(time.Hour + tick)
		assert.Equal(db, db.ids("k"), "1")
		assert.Equal(db, p.health(), "a recent pass is dated 99h0m0s in the future, so a clock is or was wrong")

		p.passAfter(interval)
		assert.Equal(db, p.health(), "")
	})
	run(t, func(db *database) {
		p := db.process()
		p.clockAhead = 61 * time.Second
		p.pass()
		p.clockAhead = 0
		assert.Contains(db, p.health(), "dated 1m1s in the future")

		time.Sleep(time.Second)
		assert.Equal(db, p.health(), "")
	})
}

// stopped is a clock that always shows the same time.
type stopped time.Time

func (s stopped) Now(context.Context) (time.Time, error) { return time.Time(s), nil }

func TestNoPassBeginsAtATimeThatCannotBeStored(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(1)
		p := db.process()
		p.Clock = stopped(time.Now().AddDate(10_000, 0, 0))

		p.pass()
		assert.Equal(db, db.ids("k000"), "0 1")
		assert.Contains(db, p.health(), "year outside of range")
	})
}
