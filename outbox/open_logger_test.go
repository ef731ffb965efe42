package outbox_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// wantInLogger checks that provoke makes an outbox with these options log a line with text, and nothing to the default logger.
func wantInLogger(t *testing.T, text string, provoke func(t *testing.T, options outbox.Options)) {
	withLog(t, func(t *testing.T, defaultLog *logLines) {
		log := &logLines{}
		provoke(t, outbox.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
		defaultLog.wantAfter(t, 5*time.Minute, 0)

		log.mu.Lock()
		defer log.mu.Unlock()

		assert.Contains(t, fmt.Sprint(log.lines), text)
	})
}

// eachKindOfTable returns a Store, a result of Atomic, and a plain table.
func eachKindOfTable(t *testing.T) []outbox.Table[Receipt] {
	atomic, _ := newTxLedger(t, outbox.Config{})
	return []outbox.Table[Receipt]{outbox.InMemory[Receipt](), atomic.table, newTable()}
}

func TestTheLoggerGetsUndecodableRecords(t *testing.T) {
	reads := []func(t *testing.T, o openLedger) error{
		func(t *testing.T, o openLedger) error { return assert.Err(o.Submit(t.Context(), payIn)) },
		func(t *testing.T, o openLedger) error { return assert.Err(o.State(t.Context(), "k")) },
		func(t *testing.T, o openLedger) error {
			_, _, err := o.Lookup(t.Context(), "k", "a")
			return err
		},
	}

	for _, read := range reads {
		for kind := range 3 {
			wantInLogger(t, "cannot be decoded, so inputs", func(t *testing.T, options outbox.Options) {
				table := eachKindOfTable(t)[kind]
				_, token, err := table.Get(t.Context(), "k")
				assert.Must(t, err)
				assert.Value(table.Swap(t.Context(), "k", token, []byte(`{"version":1,"state":{"newer":1}}`), true))

				assert.ErrorIs(t, read(t, newLedger(t, table, outbox.Config{}).open(options)), backends.ErrUndecodable)
			})
		}
	}
}

func TestTheLoggerGetsAMissingWindow(t *testing.T) {
	wantInLogger(t, "without a Window", func(t *testing.T, options outbox.Options) {
		_, table := downLedger(t)
		assert.Value(newLedger(t, table, outbox.Config{Window: 5}).open(options).Submit(t.Context(), payIn))
	})
}

func TestTheLoggerGetsAFullRecord(t *testing.T) {
	wantInLogger(t, "too full", func(t *testing.T, options outbox.Options) {
		table := newTable()
		table.maxRecord = 2000
		o := newLedger(t, table, outbox.Config{Window: 1000}).open(options)

		for _, payment := range payments(0, 100) {
			_, _ = o.Submit(t.Context(), payment)
		}
	})
}

func TestTheLoggerGetsAFailingCommitOfAtomic(t *testing.T) {
	wantInLogger(t, "Atomic keeps failing", func(t *testing.T, options outbox.Options) {
		l, tx := newTxLedger(t, outbox.Config{})
		tx.driver = failingWith(errors.New("broken"))
		o := l.open(options)

		for _, payment := range payments(1, 4) {
			assert.Value(o.Submit(t.Context(), payment))
			time.Sleep(time.Minute)
		}
	})
}

func TestOutboxesThatSharePartsKeepTheirLoggers(t *testing.T) {
	withLog(t, func(t *testing.T, defaultLog *logLines) {
		table := outbox.InMemory[Receipt]()
		l := newLedger(t, table, outbox.Config{})
		log := &logLines{}
		assert.Must(t, l.open(outbox.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}).Close(t.Context()))

		assert.Value(table.Swap(t.Context(), "k", "", []byte(`{"version":1,"state":{"newer":1}}`), true))
		assert.ErrorIs(t, assert.Err(l.call(payIn)), backends.ErrUndecodable)

		defaultLog.wantAfter(t, 0, 1, "cannot be decoded")
		log.wantAfter(t, 0, 0)
	})
}
