package service

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/schedule"
)

// starts has the start of each view that has one: its Since time, in Unix microseconds. The map's key is the name of
// the view's checkpoints. The view skips the entries whose time is before its start.
//
// A view judges each entry by its time alone. But the clocks of writers differ, so an entry could have an earlier time
// than its predecessor, and be skipped in the middle of a log. To prevent that, each key has a floor: the latest start
// that the key has reached. A writer gives no new entry a time before the floor. The entries that a view skips are then
// always a prefix of the log. See internal/service/DESIGN.md#the-start-of-a-view.
type starts map[string]int64

// startsOf returns the starts that the definition gives to views. A view that Submit waits for has none, not even the
// stored one of an earlier subscription with its name.
func startsOf(views []View) starts {
	s := starts{}
	for _, view := range views {
		if view.Since != nil && !view.isWaitedFor() {
			s[view.checkpointName()] = view.Since.UnixMicro()
		}
	}
	return s
}

// includes reports whether view gets row. A trimmed row has no time, and is not skipped.
func (s starts) includes(view string, row envelope.Row) bool {
	start, hasStart := s[view]
	return !hasStart || row.Entry == nil || row.Entry.Time >= start
}

// floor returns the earliest time that a new entry of key may have. That is the latest start that has been reached,
// either by this process's clock or by the time of the last entry of log.
//
// The last entry matters if another writer's clock is ahead, and has already taken the key past a start. So floor reads
// that entry only while some start is ahead of this process's clock. No trim removes the last entry.
func (s starts) floor(ctx context.Context, store envelope.Store, key string, log envelope.Log) (floor int64, err error) {
	floor, allStarted := s.floorAt(time.Now().UnixMicro())
	if allStarted || log.Len == 0 {
		return floor, nil
	}

	// If the entry is gone, the log has changed, and the commit is going to conflict.
	for row, err := range store.Entries(ctx, key, log.Len-1, log.Len) {
		if err != nil {
			return 0, err
		}
		entryFloor, _ := s.floorAt(row.Entry.Time)
		floor = max(floor, entryFloor)
	}
	return floor, nil
}

// floorAt returns the latest start that is not after t, or zero, and reports whether no start is after t.
func (s starts) floorAt(t int64) (floor int64, allStarted bool) {
	allStarted = true
	for _, start := range s {
		if start <= t {
			floor = max(floor, start)
		} else {
			allStarted = false
		}
	}
	return floor, allStarted
}

// openStarts stores the starts (Since times) that are new, and replaces the definition's starts with the stored ones.
// Otherwise a Since that is computed from the current time would move at every restart, and the view would skip its
// pending entries.
func (s *Service) openStarts(ctx context.Context) error {
	for view, given := range s.model.starts {
		store := OpenStorage(s.db, erase.StartsOf(s.model.Name)).Store
		start, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, func(ctx context.Context) (int64, error) {
			return storeStart(ctx, store, erase.StartPrefix+view, given)
		})
		if err != nil {
			return fmt.Errorf("store the start of the view %q: %w", view, err)
		}
		s.model.starts[view] = start
	}
	return nil
}

// storeStart returns the start (Since time) that applies to a view. The start is stored as the state of a log, under
// key. The parameter given is the start in the definition, which storeStart stores if there is none yet. It also
// replaces a stored start that is still in the future, because until then the view has had no entry. The caller retries
// a conflict.
//
// Package facts stores its values in the same form, but takes a missing value for zero. Here zero is a start like
// any other, and must be stored.
func storeStart(ctx context.Context, store envelope.Store, key string, given int64) (int64, error) {
	log, err := store.Read(ctx, key)
	if err != nil {
		return 0, err
	}

	now := time.Now().UnixMicro()
	if log.Len > 0 {
		var stored int64
		if err := json.Unmarshal([]byte(log.State.State), &stored); err != nil {
			return 0, err
		}
		if stored <= now || stored == given {
			return stored, nil
		}
	}

	head := envelope.Head{State: envelope.JSON(fmt.Sprint(given))}
	next := log.Append(fmt.Sprint(log.Len), &envelope.Entry{Time: now}, head)
	_, err = store.Commit(ctx, key, log, next)
	return given, err
}
