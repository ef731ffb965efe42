package retention_test

import (
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/retention"
)

func (p *process) lag() time.Duration {
	lag, err := p.Lag(p.db.Context())
	assert.Must(p.db, err)
	return lag
}

func (db *database) status() retention.Status {
	status, err := retention.ReadStatus(db.Context(), db.store(retention.Namespace), shop, time.Now())
	assert.Must(db, err)
	return status
}

func TestTheLagIsHowLongAPassIsOverdue(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		assert.Equal(db, p.lag(), 0)
		assert.Equal(db, db.status(), retention.Status{})

		p.pass()
		time.Sleep(interval / 2)
		assert.Equal(db, p.lag(), 0)
		assert.Equal(db, db.status(), retention.Status{LagKnown: true, Age: interval / 2})

		time.Sleep(interval/2 + time.Minute)
		assert.Equal(db, p.lag(), time.Minute)
		assert.Equal(db, db.status(), retention.Status{Lag: time.Minute, LagKnown: true, Age: interval + time.Minute})

		db.fillKeys(2)
		p.on("read", "k001", fail)
		p.pass()
		assert.Equal(db, p.lag(), 0)
		assert.Equal(db, db.status(), retention.Status{LagKnown: true, Skipped: 1})

		p.before = fail
		assert.Equal(db, assert.Err(p.Lag(db.Context())) != nil, true)
	})
}

func TestTheProgressOfAnEarlierReleaseHasNoLag(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		began := time.Now().Format(time.RFC3339)
		db.commit(retention.Namespace, shop, "0", 0, envelope.Head{State: envelope.JSON(`{"began":"` + began + `"}`)})

		time.Sleep(keepEntries)
		assert.Equal(db, db.status(), retention.Status{Age: keepEntries})
		assert.Equal(db, db.process().lag(), keepEntries-interval)
	})
}

func TestDamagedProgressHasNoStatus(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		const state = `{"began":"2000-01-01T00:00:00Z","interval":"text"}`
		db.commit(retention.Namespace, shop, "0", 0, envelope.Head{State: state})

		_, err := retention.ReadStatus(db.Context(), db.store(retention.Namespace), shop, time.Now())
		assert.Equal(db, err != nil, true)
	})
}

func TestAPassThatFallsBehindIsLogged(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.pass()

		// At this rate a key takes 41 seconds, and the pass about 100 minutes.
		db.fillKeys(150)
		p.Rate = 1
		p.Pace = pace.New(p.Rate)
		time.Sleep(interval)
		stop := p.start()
		warnings := func() int { return strings.Count(p.logged.String(), "retention is behind") }

		sleep(keepEntries)
		assert.Equal(db, p.lag(), keepEntries)
		assert.Equal(db, db.status().Lag, keepEntries)
		assert.Equal(db, p.health(), "")
		assert.Equal(db, warnings(), 0)

		sleep(10 * time.Second)
		assert.Contains(db, p.health(), "is Retention.Rate too low")
		assert.Contains(db, p.logged.String(), `lag=1h0m5s rate=1 advice="if this recurs, raise Retention.Rate"`)
		assert.Equal(db, warnings(), 1)

		sleep(25 * time.Minute)
		assert.Equal(db, warnings(), 3)

		// With a higher rate retention catches up, and is quiet again.
		stop()
		p.Rate = 0
		p.Pace = pace.New(p.Rate)
		p.start()
		sleep(keepEntries)
		assert.Equal(db, p.lag(), 0)
		assert.Equal(db, warnings(), 3)
	})
}

func TestAHigherRateIsNotAdvisedIfTheDatabaseIsSlow(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(200)
		p := db.process().sharing(1000)
		p.before = func(c call) error {
			if c.namespace == shop {
				time.Sleep(20 * time.Second)
			}
			return nil
		}
		p.Entries = time.Minute

		p.start()
		sleep(2 * time.Minute)
		assert.Contains(db, p.logged.String(), "the database is the limit")
	})
}
