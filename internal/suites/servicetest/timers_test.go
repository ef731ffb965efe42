package servicetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// kinds is a database in memory whose engines a test can reach, as ferryctl does.
type kinds struct{ sync.Map }

func (k *kinds) Kind(name string) durable.Kind {
	engine, _ := k.LoadOrStore(name, durable.LogsOnly(memengine.New()))
	return engine.(durable.Kind)
}

// virtually runs test in virtual time, on a database in memory.
func virtually(t *testing.T, name string, test func(scene)) {
	assert.RunInBubble(t, name, func(t *testing.T) { test(scene{T: t, db: new(kinds)}) })
}

// process returns s as another process, whose calls take latency.
func (s scene) process(latency time.Duration) scene {
	s.db = goferry.WithFaults(s.db, faults.New(faults.Plan{Hook: func(faults.Event) { time.Sleep(latency) }}))
	return s
}

func wantCount[C, E any](s scene, service *goferry.Service[int, C, E], key string, want int) {
	s.Helper()
	got, _, err := service.State(s.Context(), key)
	assert.Must(s, err)
	assert.DeepEqual(s, got, want)
}

func TestTimers_HealthyOnesAreNotHeldBack(t *testing.T) {
	virtually(t, "by more failing ones than a detour holds", func(s scene) {
		b, service := open(s, bells(nil)), open(s, alarms("bells"))
		for n := range 5 {
			s.ring(service, fmt.Sprint(n), time.Minute, slices.Repeat([]string{"broken"}, 1000)...)
		}
		s.ring(service, "healthy", time.Minute, "a")
		time.Sleep(time.Minute + time.Second)
		wantCount(s, b, "a", 1)
	})
	virtually(t, "by faster processes without their destination", func(s scene) {
		slow, due := s.process(2*time.Millisecond), time.Now().Add(time.Minute+time.Second) // It is rounded up.
		b, service := open(slow, bells(nil)), open(slow, alarms("bells"))
		s.ring(service, "1", time.Minute, slices.Repeat([]string{"a"}, 300)...)
		for range 8 {
			open(s.process(time.Millisecond), alarms("other"))
		}
		time.Sleep(time.Until(due) + 1500*time.Millisecond)
		wantCount(s, b, "a", 300)
	})
}

func TestAProcessDeletesSlotsWhenItStarts(t *testing.T) {
	virtually(t, "after a crash", func(s scene) {
		open(s, bells(nil))
		service := open(s, alarms("bells"))
		s.ring(service, "1", time.Second, "a")
		time.Sleep(2 * time.Second)
		ended, cancel := context.WithCancel(s.Context())
		cancel()
		assert.MustErrorIs(s, service.Close(ended), context.Canceled)
		assert.DeepEqual(s, s.countSlots(), 1)
		open(s, alarms("bells"))
		arrange.AwaitFirstSweep()
		assert.DeepEqual(s, s.countSlots(), 0)
	})
}

// The service is down during the request, so a healthy command is undelivered too.
func TestRejectedByAnOperator_RejectAllSparesHealthyCommands(t *testing.T) {
	for view, delay := range map[string]time.Duration{"goferry:route:bells": 0, envelope.TimersView: time.Minute} {
		virtually(t, view, func(s scene) {
			entry := stuck.EntryOf(s.db.Kind("alarms"), "clock", stuck.All)
			if delay > 0 {
				entry = stuck.EntryOf(s.db.Kind(envelope.TimersOf("alarms")), envelope.Slot{Opens: time.Now().Add(delay)}.Key(), stuck.All)
			}
			release := make(chan struct{})
			b, service := open(s, bells(release)), open(s, alarms("bells"))
			defer close(release)
			if delay == 0 {
				assert.Must(s, b.Close(s.Context()))
			}
			for n := range 300 { // More than a page.
				s.ring(service, fmt.Sprint(n), delay, "broken", "hangs", "a")
			}
			time.Sleep(time.Second)
			assert.Must(s, b.Close(s.Context()))
			time.Sleep(2 * time.Minute)
			assert.Must(s, service.Close(s.Context()))

			assert.Must(s, entry.RequestRejection(s.Context(), view, "given up"))
			b, service = open(s, bells(release)), open(s, alarms("bells"))
			time.Sleep(10 * time.Second)
			assert.Must(s, service.Health(s.Context(), time.Second))
			wantCount(s, service, "clock", 600)
			wantCount(s, b, "a", 300)
		})
	}
}

func TestRejectedByAnOperator_ARequestOutlastsAnOutage(t *testing.T) {
	virtually(t, "of commits", func(s scene) {
		entry, f := stuck.EntryOf(s.db.Kind("alarms"), "clock", 0), faults.New(faults.Plan{})
		s.db = goferry.WithFaults(s.db, f)
		open(s, bells(nil))
		service := open(s, alarms("bells"))
		s.ring(service, "1", 0, "broken")
		time.Sleep(time.Second)
		f.Break(faults.Commit)
		assert.Must(s, entry.RequestRejection(s.Context(), "goferry:route:bells", "given up"))
		time.Sleep(time.Minute)
		f.Heal(faults.Commit)
		s.settle(service)
		wantCount(s, service, "clock", 1)
	})
}
