package retention_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/retention"
)

const day = 24 * time.Hour

// timesOf returns how long after began each call was made.
func timesOf(calls []call, began time.Time) (times ages) {
	for _, c := range calls {
		times = append(times, c.at.Sub(began).Round(time.Millisecond))
	}
	return times
}

func TestTheTimeBetweenPasses(t *testing.T) {
	t.Parallel()
	tests := []struct {
		entries time.Duration
		op      string // that fails
		want    time.Duration
	}{
		{entries: 30 * time.Second, want: 10 * time.Second},
		{entries: 4 * time.Minute, want: time.Minute},
		{entries: day, want: 3 * time.Hour},
		{entries: 30 * day, want: day},
		{entries: day, op: "secure", want: time.Hour},
		{entries: time.Hour, op: "secure", want: interval},
		{entries: day, op: "list", want: time.Minute},
		{entries: 30 * time.Second, op: "list", want: 10 * time.Second},
	}
	for _, test := range tests {
		runCase(t, fmt.Sprint(test.entries, " ", test.op), func(db *database) {
			db.fill("k", 100*day, 0)
			p := db.process()
			p.Entries, p.IDs = test.entries, 0
			p.before = func(c call) error {
				if c.is(test.op) {
					return errBroken
				}
				return nil
			}

			began := time.Now()
			p.start()
			sleep(2*test.want + time.Second)
			assert.EqualSlices(db, timesOf(p.callsOf("list"), began), ages{0, test.want, 2 * test.want})
		})
	}
}

func TestProcessesShareTheirPasses(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		began := time.Now()
		db.process().pass()

		time.Sleep(time.Minute)
		second := db.process()
		second.start()
		sleep(interval)
		assert.EqualSlices(db, timesOf(second.callsOf("list"), began), ages{interval})
	})
}

func TestBusyLastsUntilThePassHasEnded(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.on("list", "", func(call) error {
			time.Sleep(time.Second)
			return nil
		})
		assert.Equal(db, p.Busy(), true)

		p.start()
		for range 2 {
			assert.Equal(db, p.Busy(), true)
			sleep(time.Second + time.Millisecond)
			assert.Equal(db, p.Busy(), false)
			sleep(interval - time.Second)
		}
	})
}

func TestALeaseIsRenewedAndTakenOverAfterACrash(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(2)
		began := time.Now()
		first := db.process()
		first.before = func(c call) error {
			crashed := time.Since(began) > 21*time.Second
			if c.is("read") && c.key == "k001" {
				return c.hang()
			} else if crashed {
				return errBroken
			}
			return nil
		}
		stop := first.start()
		second := db.process()
		second.start()

		sleep(26 * time.Second)
		const s = time.Second
		assert.EqualSlices(db, timesOf(first.callsThat(call.saves), began), ages{0, 5 * s, 10 * s, 15 * s, 20 * s, 25 * s})
		assert.Equal(db, first.Busy(), false)

		sleep(time.Minute)
		assert.EqualSlices(db, timesOf(second.callsOf("list"), began), ages{35 * s})
		assert.Equal(db, second.keysOf("read"), "k001")

		stop()
		assert.Contains(db, first.logged.String(), `msg="goferry: retention is interrupted"`)
	})
}

func TestAWaitingProcessWithAShortPolicyLooksMoreOften(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		first := db.process()
		first.on("list", "", call.hang)
		stop := first.start()

		began := time.Now()
		second := db.process()
		second.Entries = 3 * time.Second
		second.start()
		stop()
		sleep(1500 * time.Millisecond)
		assert.EqualSlices(db, timesOf(second.callsOf("list"), began), ages{time.Second, time.Second})
	})
}

func TestAProcessThatLosesTheLeaseStopsQuietly(t *testing.T) {
	t.Parallel()
	for lost, name := range []string{"before the pass", "during the pass"} {
		runCase(t, name, func(db *database) {
			p, saves := db.process(), 0
			p.before = func(c call) error {
				if c.is("list") {
					defer time.Sleep(time.Second)
					return c.hang()
				}
				if c.saves() {
					if saves == lost {
						db.commit(retention.Namespace, shop, "another process", 0, envelope.Head{State: "{}"})
					}
					saves++
				}
				return nil
			}

			began := time.Now()
			p.pass()
			assert.Equal(db, time.Since(began), time.Duration(lost)*6*time.Second)
			assert.Equal(db, len(p.callsOf("list")), lost)
			assert.Equal(db, p.logged.String(), "")
			assert.Equal(db, p.health(), "")
		})
	}
}

func TestAStoppedWorkerWaitsForItsVisitsAndBrieflyForTheDatabase(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(1)
		p := db.process()
		p.on("read", "k000", func(c call) error {
			defer time.Sleep(time.Second)
			return c.hang()
		})
		stop := p.start()

		began := time.Now()
		stop()
		assert.Equal(db, time.Since(began), time.Second)
	})
	run(t, func(db *database) {
		p := db.process()
		p.before = func(c call) error {
			if c.saves() {
				return c.hang()
			}
			return nil
		}
		stop := p.start()

		began := time.Now()
		stop()
		assert.Equal(db, time.Since(began), 2*time.Second)
		assert.Equal(db, p.logged.String(), "")
	})
}

func TestNoPassBeginsWithoutTheProgressTheTimeAndTheLease(t *testing.T) {
	t.Parallel()
	for op, limit := range map[string]time.Duration{"read": 30 * time.Second, "now": 30 * time.Second, "commit": 15 * time.Second} {
		runCase(t, op, func(db *database) {
			db.fillKeys(1)
			p := db.process()
			p.before = func(c call) error {
				if c.namespace == retention.Namespace && c.op == op {
					return c.hang()
				}
				return nil
			}

			began := time.Now()
			p.pass()
			assert.Equal(db, time.Since(began), limit)
			assert.Equal(db, db.ids("k000"), "0 1")
			assert.Contains(db, p.health(), "deadline exceeded")

			p.heal()
			assert.Contains(db, p.health(), "no pass has ever begun: ")
			p.pass()
			assert.Equal(db, db.ids("k000"), "1")
			assert.Equal(db, p.health(), "")
		})
	}
}

func TestProgressThatCannotBeDecodedIsReported(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.fillKeys(1)
		db.commit(retention.Namespace, shop, "0", 0, envelope.Head{State: "[]"})
		p := db.process()
		assert.Contains(db, p.health(), "cannot unmarshal")

		p.pass()
		assert.Equal(db, db.ids("k000"), "0 1")
	})
}

func TestAPassWhoseEndIsNotStoredIsReported(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"commit", "expire"} {
		runCase(t, op, func(db *database) {
			p := db.process()
			p.before = func(c call) error {
				if c.namespace == retention.Namespace && c.op == op && len(p.callsOf("list")) > 0 {
					return errBroken
				}
				return nil
			}
			p.pass()
			assert.Contains(db, p.logged.String(), "goferry: retention is interrupted")
		})
	}
}

func TestTheProgressKeepsOneEntry(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.pass()
		p.passAfter(interval)
		assert.Equal(db, db.idsIn(retention.Namespace, shop), "3")
		assert.Equal(db, p.keysOf("secure"), "")
	})
}

func TestHealthReportsPassesThatAreBehind(t *testing.T) {
	t.Parallel()
	const late = interval + keepEntries
	runCase(t, "none is running", func(db *database) {
		p := db.process()
		assert.Equal(db, p.health(), "")
		p.pass()
		p.passAfter(interval)

		time.Sleep(late)
		assert.Equal(db, p.health(), "")
		time.Sleep(tick)
		assert.Equal(db, p.health(), "passes are 1h7m30s behind: none is running")
		assert.NoError(db, p.Health(db.Context(), keepEntries+tick))
	})
	for earlier := range 2 {
		runCase(t, "a pass does not end", func(db *database) {
			p := db.process()
			began := time.Now()
			for range earlier {
				p.pass()
				time.Sleep(interval)
			}

			// Resuming a pass does not make it younger.
			p.on("list", "", call.hang)
			for range 3 {
				p.start()()
				time.Sleep(time.Minute)
			}
			time.Sleep(late - time.Since(began))
			assert.Equal(db, p.health(), "")
			time.Sleep(tick)
			assert.Equal(db, p.health(), "passes are 1h7m30s behind: is Retention.Rate too low, or is the pass often interrupted?")
		})
	}
	runCase(t, "passes fail", func(db *database) {
		p := db.process()
		p.on("list", "", fail)
		p.pass()
		assert.Equal(db, p.health(), "")
		assert.Equal(db, strings.Count(p.logged.String(), `msg="goferry: retention is interrupted" error=broken`), 1)

		time.Sleep(late + time.Second)
		assert.Equal(db, p.health(), "passes are 1h7m31s behind: broken")
	})
}

func TestAnInterruptionSaysWhereTheEngineHasPanicked(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		p := db.process()
		p.on("list", "", func(call) error { panic(errBroken) })

		p.pass()
		assert.Matches(db, p.logged.String(), `retention is interrupted.* panic_at=.*retention_test.go:\d+`)
	})
}
