package service

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/erase"
	"github.com/goferry/goferry/schedule"
)

// starts has the start of each view with Since, in Unix microseconds, by the name of its checkpoints.
//
// A view judges each entry by its time alone. Writers never let the times of a key fall back across a
// start, so the entries that it skips are a prefix of the log. See docs/adr/0106.
type starts map[string]int64

func startsOf(views []View) starts {
	s := starts{}
	for _, view := range views {
		if view.Since != nil {
			s[view.checkpoint()] = view.Since.UnixMicro()
		}
	}
	return s
}

// due reports whether view gets row.
func (s starts) due(view string, row envelope.Row) bool {
	start, ok := s[view]
	return !ok || row.Entry == nil || row.Entry.Time >= start
}

// openStarts replaces the definition's starts with the stored ones. It stores those that are new, and
// changes one only while it is in the future, because until then no entry has been due.
func (s *Service) openStarts(ctx context.Context, db DB) (err error) {
	for view, given := range s.model.starts {
		store, key := OpenStorage(db, erase.StartsOf(s.model.Name)).Store, erase.StartPrefix+view
		s.model.starts[view], err = schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, func(ctx context.Context) (stored int64, _ error) {
			log, err := store.Read(ctx, key)
			if err == nil && log.Len > 0 {
				err = json.Unmarshal([]byte(log.State.State), &stored)
			}
			now := time.Now().UnixMicro()
			if err != nil || log.Len > 0 && (stored <= now || stored == given) {
				return stored, err
			}
			_, err = store.Commit(ctx, key, log, log.Append(fmt.Sprint(log.Len), &envelope.Entry{Time: now}, envelope.Head{State: envelope.JSON(fmt.Sprint(given))}))
			return given, err
		})
		if err != nil {
			return fmt.Errorf("store the start of the view %q: %w", view, err)
		}
	}
	return nil
}

// floor returns the earliest time for a new entry of key: the latest start that the key has reached. It
// reads the last entry of log, which no trim removes, only while a start is ahead of this process's clock.
func (s starts) floor(ctx context.Context, store envelope.Store, key string, log envelope.Log) (floor int64, err error) {
	floor, final := s.floorAt(time.Now().UnixMicro())
	if !final && log.Len > 0 {
		for row, err := range store.Entries(ctx, key, log.Len-1, log.Len) { // If it is gone, the commit conflicts.
			if err != nil {
				return 0, err
			}
			last, _ := s.floorAt(row.Entry.Time)
			floor = max(floor, last)
		}
	}
	return floor, nil
}

// floorAt returns the latest start that is not after t, and whether that is the last of all.
func (s starts) floorAt(t int64) (floor int64, final bool) {
	final = true
	for _, start := range s {
		if final = final && start <= t; start <= t {
			floor = max(floor, start)
		}
	}
	return floor, final
}
