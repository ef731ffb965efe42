package outbox_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestUndecodableRecordsAreLoggedOnceAMinute(t *testing.T) {
	const newer = `{"version":1,"state":{"secret":1}}`

	for _, config := range []outbox.Config{{}, {Window: 10}} {
		withLog(t, func(t *testing.T, log *logLines) {
			table := outbox.InMemory[Receipt]()
			l := newLedger(t, table, config)
			for n := range 30 {
				assert.Must(t, assert.Err(table.Swap(t.Context(), fmt.Sprint(n), "", []byte(newer), true)))
			}
			submitToAll := func() {
				for n := range 30 {
					_, err := l.write.Provide(table).Call(t.Context(), fmt.Sprint(n), payments(0, 1))
					assert.ErrorIs(t, err, backends.ErrUndecodable)
				}
			}

			l.mustCall(payIn)
			log.wantAfter(t, 0, 0)

			submitToAll()
			assert.Equal(t, strings.Contains(fmt.Sprint(log.lines), "secret"), false)
			log.wantAfter(t, 59*time.Second, 1, "level=WARN", "cannot be decoded", "key=0 failed_reads=1\n")

			submitToAll()
			log.wantAfter(t, time.Second, 0)

			submitToAll()
			log.wantAfter(t, time.Hour, 1, "failed_reads=60")
		})
	}
}

func TestAnUndecodableRowIsLogged(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		table := newTable()
		l := newLedger(t, table, outbox.Config{})
		l.mustCall(payIn)

		table.findFault = func([]string) error { return errDown }
		assert.ErrorIs(t, assert.Err(l.call(payIn)), errDown)
		log.wantAfter(t, 0, 0)

		table.findFault = undecodableRow(payIn.ID)
		assert.ErrorIs(t, assert.Err(l.call(payIn)), backends.ErrUndecodable)
		log.wantAfter(t, 0, 1, "cannot be decoded", "key=k")
	})
}
