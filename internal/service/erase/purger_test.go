package erase_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/schedule"
)

// slowScans is an engine whose listings of pending keys take 10 ms to arrive.
type slowScans struct {
	memengine.Engine
	scans atomic.Int64
	fault func() error
}

func (e *slowScans) ListBehind(ctx context.Context, view string, parked bool, from string) ([]string, string, error) {
	e.scans.Add(1)
	keys, next, err := e.Engine.ListBehind(ctx, view, parked, from)
	time.Sleep(10 * time.Millisecond)
	return keys, next, errors.Join(err, e.fault())
}

// purging is a service with messages, and its Purger.
type purging struct {
	*testing.T
	engine *slowScans
	purger *erase.Purger
}

func runPurging(t *testing.T, test func(p purging)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p := purging{t, &slowScans{Engine: memengine.New(), fault: func() error { return nil }}, erase.NewPurger()}
		defer p.purger.Close()

		assert.Must(t, p.engine.Register(t.Context(), envelope.MessagesView))
		test(p)
	})
}

func (p purging) key(name string) erase.Key { return erase.KeyOf(p.engine, name, schedule.Stop()) }

func (p purging) commit(name string, entry envelope.Entry, head envelope.Head) envelope.Log {
	k := p.key(name)
	log, err := k.Store.Commit(p.Context(), name, envelope.Log{}, envelope.Log{}.Append("1", &entry, head))
	assert.Must(p, err)
	return log
}

// send leaves a pending message to each of the receivers.
func (p purging) send(from string, receivers ...string) {
	var entry envelope.Entry
	for _, to := range receivers {
		entry.Messages = append(entry.Messages, envelope.Message{To: to, Command: envelope.Value{Data: "1"}})
	}
	p.commit(from, entry, envelope.Head{State: "0"})
}

// purge stores a deleted key and purges it.
func (p purging) purge(name string) error {
	k := p.key(name)
	mark, _ := p.commit(name, envelope.Entry{}, envelope.Head{State: "0", Deleted: true}).Mark(envelope.MessagesView)
	assert.Must(p, assert.Err(k.Store.Move(p.Context(), name, mark, backends.Move{Shown: 1})))

	log, err := k.Read(p.Context())
	assert.Must(p, err)
	return p.purger.Purge(p.Context(), k, log)
}

func (p purging) exists(name string) bool {
	log, err := p.key(name).Read(p.Context())
	assert.Must(p, err)
	return log.Len > 0
}

// Law SharedScansForMessages.
func TestConcurrentPurgesShareAScan(t *testing.T) {
	t.Parallel()
	runPurging(t, func(p purging) {
		p.send("first sender", "3", "3", "nobody")
		p.send("second sender", "70")

		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				time.Sleep(time.Duration(i) * time.Microsecond)
				name := fmt.Sprint(i)
				err := p.purge(name)

				heldUp := i == 3 || i == 70
				assert.Equal(p, errors.Is(err, backends.ErrHeldUp), heldUp)
				assert.Equal(p, err != nil, heldUp)
				assert.Equal(p, p.exists(name), heldUp)
			})
		}
		all.Wait()
		assert.Equal(p, p.engine.scans.Load(), 2)
	})
}

// Law SharedScansForMessages: the running scan has missed the message.
func TestAPurgeDoesNotJoinARunningScan(t *testing.T) {
	t.Parallel()
	runPurging(t, func(p purging) {
		var first sync.WaitGroup
		first.Go(func() { assert.NoError(p, p.purge("first")) })
		defer first.Wait()
		synctest.Wait()

		p.send("sender", "second")
		assert.ErrorIs(p, p.purge("second"), backends.ErrHeldUp)
	})
}

func TestCheckPurge(t *testing.T) {
	t.Parallel()
	runPurging(t, func(p purging) {
		k := p.key("k")
		deleted := envelope.Log{State: envelope.Head{Deleted: true}}
		assert.ErrorIs(p, k.CheckPurge(p.Context(), envelope.Log{}), backends.ErrInvalid)
		assert.NoError(p, k.CheckPurge(p.Context(), deleted))

		p.send("sender", "k")
		assert.ErrorIs(p, k.CheckPurge(p.Context(), deleted), backends.ErrHeldUp)
	})
}

func TestAFailedScanPurgesNothing(t *testing.T) {
	t.Parallel()
	faults := map[string]func() error{
		"an error": func() error { return errors.New("broken") },
		"a panic":  func() error { panic("broken") },
	}
	for name, fault := range faults {
		runPurging(t, func(p purging) {
			p.engine.fault = fault
			assert.Equal(p, p.purge(name) != nil, true)
			assert.Equal(p, p.exists(name), true)
		})
	}
}
