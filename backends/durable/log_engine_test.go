package durable_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// logMaps is the smallest engine of logs: it keeps everything in memory, and two entries or one key
// a page.
type logMaps struct {
	mu    sync.Mutex
	logs  map[string]*mapLog
	views []string

	fail   error // What every method returns, if it is set,
	spared int   // but for so many calls before.
}

type mapLog struct {
	fence   backends.Fence
	state   []byte
	first   int64                 // Those before it have no body.
	entries []durable.StoredEntry // by offset; a forgotten one is the zero value with Pos -1
	marks   map[string]backends.Mark
	left    map[string][]backends.Left
	since   map[string]time.Time // when the mark of a view got behind, or last moved
}

var _ durable.Expirer = (*logMaps)(nil)

func newLogMaps() *logMaps { return &logMaps{logs: map[string]*mapLog{}} }

// locked runs do on the log of key, nil if there is none, unless the engine fails.
func (m *logMaps) locked(key string, do func(log *mapLog) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spared--; m.fail != nil && m.spared < 0 {
		return m.fail
	}
	return do(m.logs[key])
}

// waits reports whether the view has left out entries that are not parked.
func (l *mapLog) waits(view string) bool {
	return slices.ContainsFunc(l.left[view], func(left backends.Left) bool { return !left.Parked })
}

// parked reports whether the view lacks only entries that are parked.
func (l *mapLog) parked(view string) bool {
	mark := l.marks[view]
	return mark.Left > 0 && mark.Shown == int64(len(l.entries)) && !l.waits(view)
}

func (l *mapLog) all() (marks []backends.Mark) {
	for _, mark := range l.marks {
		marks = append(marks, mark)
	}
	return marks
}

func (m *logMaps) mark(log *mapLog, mark backends.Mark) backends.Mark {
	mark.Fence, mark.Left = newFence(), len(log.left[mark.View])
	mark.Shown = max(mark.Shown, mark.First)
	mark.Behind = mark.Shown < int64(len(log.entries)) || mark.Left > 0
	log.marks[mark.View] = mark
	return mark
}

func (m *logMaps) ReadLog(_ context.Context, key string, ids []string) (stored durable.StoredLog, err error) {
	err = m.locked(key, func(log *mapLog) error {
		if log == nil {
			return nil
		}
		stored = durable.StoredLog{Fence: log.fence, First: log.first, Len: int64(len(log.entries)), State: log.state, Marks: log.all()}
		for _, entry := range log.entries {
			if entry.Pos >= 0 && slices.Contains(ids, entry.ID) {
				entry.Trimmed = entry.Pos < log.first
				stored.Found = append(stored.Found, entry)
			}
		}
		return nil
	})
	return stored, err
}

func (m *logMaps) CommitLog(_ context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (stored backends.Fence, marks []backends.Mark, err error) {
	err = m.locked(key, func(log *mapLog) error {
		isNew := log == nil
		if isNew {
			log = &mapLog{marks: map[string]backends.Mark{}, left: map[string][]backends.Left{}, since: map[string]time.Time{}}
		}
		if log.fence != fence {
			return &backends.Error{Class: backends.ErrConflict}
		}
		for _, entry := range log.entries {
			if entry.Pos >= 0 && slices.ContainsFunc(added, func(a durable.StoredEntry) bool { return a.ID == entry.ID }) {
				return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrCommitted}
			}
		}
		for view, mark := range log.marks {
			if !mark.Behind || log.parked(view) {
				log.since[view] = time.Now()
			}
			mark.Behind = true
			log.marks[view] = mark
		}
		log.fence, log.state, log.entries = newFence(), state, append(log.entries, added...)
		if isNew {
			for _, view := range m.views {
				log.since[view] = time.Now()
				m.mark(log, backends.Mark{View: view})
			}
		}
		m.logs[key] = log
		stored, marks = log.fence, log.all()
		return nil
	})
	return stored, marks, err
}

func (m *logMaps) Entries(_ context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	err = m.locked(key, func(log *mapLog) error {
		if log != nil {
			from = max(from, log.first)
			to = min(to, from+2, int64(len(log.entries)))
			page = log.entries[min(from, to):to]
		}
		return nil
	})
	return page, err
}

func (m *logMaps) MoveMark(_ context.Context, key string, read backends.Mark, move backends.Move) (moved backends.Mark, err error) {
	err = m.locked(key, func(log *mapLog) error {
		switch {
		case log == nil || read.Fence == 0 || log.marks[read.View].Fence != read.Fence:
			return &backends.Error{Class: backends.ErrConflict}
		case move.Shown > int64(len(log.entries)):
			return &backends.Error{Class: backends.ErrRefused, Err: fmt.Errorf("%w: beyond the log", backends.ErrInvalid)}
		}
		if !log.waits(read.View) && move.Age < time.Since(log.since[read.View]) {
			log.since[read.View] = time.Now().Add(-move.Age)
		}
		left := slices.DeleteFunc(log.left[read.View], func(l backends.Left) bool {
			return slices.Contains(move.Done, l.Pos) || slices.ContainsFunc(move.Left, func(again backends.Left) bool { return again.Pos == l.Pos })
		})
		for _, l := range move.Left {
			if l.Pos >= log.first {
				left = append(left, l)
			}
		}
		slices.SortFunc(left, func(a, b backends.Left) int { return cmp.Compare(a.Pos, b.Pos) })
		log.left[read.View] = left
		moved = m.mark(log, backends.Mark{View: read.View, First: read.First, Shown: move.Shown, Stall: move.StallAfter(read)})
		return nil
	})
	return moved, err
}

func (m *logMaps) Left(_ context.Context, key, view string) (left []backends.Left, err error) {
	err = m.locked(key, func(log *mapLog) error {
		if log != nil {
			left = slices.Clone(log.left[view])
		}
		return nil
	})
	return left, err
}

func (m *logMaps) Progress(_ context.Context, view string) (behind, logs int64, err error) {
	err = m.locked("", func(*mapLog) error {
		for _, log := range m.logs {
			if mark, ok := log.marks[view]; !ok || mark.Behind {
				behind++
			}
			logs++
		}
		return nil
	})
	return behind, logs, err
}

func (m *logMaps) LagOf(_ context.Context, view string) (lag backends.Lag, err error) {
	err = m.locked("", func(*mapLog) error {
		for _, log := range m.logs {
			for _, left := range log.left[view] {
				if left.Parked {
					lag.Parked++
					break
				}
			}
			if log.marks[view].Behind && !log.parked(view) {
				lag.Pending, lag.Age = lag.Pending+1, max(lag.Age, time.Since(log.since[view]))
				lag.Entries += int64(len(log.entries)+log.marks[view].Left) - log.marks[view].Shown
			}
		}
		return nil
	})
	return lag, err
}

func (m *logMaps) Drop(_ context.Context, view string) error {
	return m.locked("", func(*mapLog) error {
		m.views = slices.DeleteFunc(m.views, func(name string) bool { return name == view })
		for _, log := range m.logs {
			delete(log.marks, view)
			delete(log.left, view)
		}
		return nil
	})
}

func (m *logMaps) ListBehind(_ context.Context, view string, parked bool, from string) (keys []string, next string, err error) {
	return m.list(from, func(log *mapLog) bool { return log.marks[view].Behind && log.parked(view) == parked })
}

func (m *logMaps) ListLogs(_ context.Context, from string) (keys []string, next string, err error) {
	return m.list(from, func(*mapLog) bool { return true })
}

func (m *logMaps) list(from string, has func(log *mapLog) bool) (keys []string, next string, err error) {
	err = m.locked("", func(*mapLog) error {
		var all []string
		for key, log := range m.logs {
			if key >= from && has(log) {
				all = append(all, key)
			}
		}
		slices.Sort(all)
		if len(all) > 1 {
			next = all[1]
		}
		keys = all[:min(len(all), 1)]
		return nil
	})
	return keys, next, err
}

func (m *logMaps) Register(_ context.Context, view string) error {
	return m.locked("", func(*mapLog) error {
		if !slices.Contains(m.views, view) {
			m.views = append(m.views, view)
			for _, log := range m.logs {
				log.since[view] = time.Now()
				m.mark(log, backends.Mark{View: view, First: log.first})
			}
		}
		return nil
	})
}

// trimmable returns how far a trim may go, and the view that stops it early.
func (l *mapLog) trimmable(before int64) (until int64, lacking string) {
	until = min(before, int64(len(l.entries))-1)
	for view, mark := range l.marks {
		lacks := mark.Shown
		if left := l.left[view]; len(left) > 0 {
			lacks = left[0].Pos
		}
		if lacks < until {
			until, lacking = lacks, view
		}
	}
	return until, lacking
}

func (m *logMaps) TrimLog(_ context.Context, key string, before int64) (first int64, lacking string, err error) {
	err = m.locked(key, func(log *mapLog) error {
		if log == nil {
			return nil
		}
		first, lacking = log.trimmable(before)
		first, log.entries = max(log.first, first), slices.Clone(log.entries)
		for ; log.first < first; log.first++ {
			log.entries[log.first].Body = nil
		}
		return nil
	})
	return first, lacking, err
}

func (m *logMaps) DeleteLog(_ context.Context, key string, fence backends.Fence) error {
	return m.locked(key, func(log *mapLog) error {
		if log == nil || log.fence != fence {
			return &backends.Error{Class: backends.ErrConflict}
		}
		delete(m.logs, key)
		return nil
	})
}

// Identities and ExpireLog make the engine a [durable.Expirer], which retention needs.
func (m *logMaps) Identities(_ context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	err = m.locked(key, func(log *mapLog) error {
		for pos := from; log != nil && pos < min(to, int64(len(log.entries))); pos++ {
			entry := log.entries[pos]
			if entry.Trimmed = pos < log.first; !entry.Trimmed {
				entry.Body = nil
			}
			if entry.Pos >= 0 {
				page = append(page, entry)
			}
		}
		return nil
	})
	return page, err
}

func (m *logMaps) ExpireLog(_ context.Context, key string, entries []durable.StoredEntry) (lacking string, err error) {
	err = m.locked(key, func(log *mapLog) error {
		last := entries[len(entries)-1]
		if log == nil || last.Pos+1 >= int64(len(log.entries)) || log.entries[last.Pos].ID != last.ID {
			return &backends.Error{Class: backends.ErrConflict}
		}
		if _, lacking = log.trimmable(last.Pos + 1); lacking != "" {
			return nil
		}
		log.first, log.entries = max(log.first, last.Pos+1), slices.Clone(log.entries)
		for _, entry := range entries {
			if log.entries[entry.Pos].Body = entry.Body; len(entry.Body) == 0 {
				log.entries[entry.Pos] = durable.StoredEntry{Pos: -1}
			}
		}
		return nil
	})
	return lacking, err
}
