package outbox_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestASixthRequestThatAlwaysFailsIsLogged(t *testing.T) {
	broken := failingWith(errors.New(`ERROR: invalid input syntax for type uuid: "secret" (SQLSTATE 22P02)`))

	for _, config := range throughConfigs() {
		withLog(t, func(t *testing.T, log *logLines) {
			l, tx := newTxLedger(t, config)
			booked := 1
			book := func() {
				l.mustCall(payments(booked, booked+1)...)
				booked++
			}

			tx.driver = broken
			book()
			log.wantAfter(t, 59*time.Second, 0)
			book()
			log.wantAfter(t, time.Second, 0)

			book()
			assert.NotContains(t, fmt.Sprint(log.lines), "secret")
			log.wantAfter(t, 9*time.Minute, 1, "level=WARN", "Atomic keeps failing", "for=1m0s", "22P02")
			book()
			log.wantAfter(t, time.Minute, 0)
			book()
			log.wantAfter(t, time.Hour, 1, "for=11m0s")

			tx.driver = nil
			book()
			tx.driver = broken
			book()
			log.wantAfter(t, 0, 0)
		})
	}
}

func TestASixthRequestThatMeetsADuplicateIsNotLogged(t *testing.T) {
	for _, existsErr := range existsErrors {
		withLog(t, func(t *testing.T, log *logLines) {
			l, tx := newTxLedger(t, cached)
			tx.existsErr = existsErr
			other := newLedger(t, tx, outbox.Config{})

			for _, payment := range payments(1, 5) {
				tx.driver = func(send func() error) error {
					other.mustCall(payment)
					return send()
				}
				assert.Equal(t, l.mustCall(payment)[0].Result.Duplicate, true)
				log.wantAfter(t, time.Minute, 0)
			}
		})
	}
}

func TestAConflictWithAnIDOutsideTheWindowIsNotLogged(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		l, tx := newTxLedger(t, outbox.Config{Window: 1})
		tx.existsErr = backends.ErrConflict

		for _, payment := range append(payments(1, 4), payments(0, 4)...) {
			l.mustCall(payment)
			log.wantAfter(t, time.Minute, 0)
		}
	})
}
