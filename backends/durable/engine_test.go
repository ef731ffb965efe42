package durable_test

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// maps is a small engine that keeps everything in memory. Its listings have one key per page.
type maps struct {
	mu      sync.Mutex
	records map[string]durable.StoredRecord
	views   map[string][]byte
	rows    map[string][]durable.StoredRow
	since   map[string]time.Time // when a record became pending

	fail   error // If it is set, every method returns it,
	spared int   // but for so many calls before.
}

var _ durable.Engine = (*maps)(nil)

// newFence is random, so these engines show that nothing relies on the order of fences.
func newFence() backends.Fence { return 1 + rand.N[backends.Fence](math.MaxInt64) }

func newMaps() *maps {
	return &maps{
		records: map[string]durable.StoredRecord{}, views: map[string][]byte{}, rows: map[string][]durable.StoredRow{}, since: map[string]time.Time{},
	}
}

// locked calls do unless the engine fails, or the record of key has another fence.
func (m *maps) locked(key string, fence backends.Fence, do func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.fails():
		return m.fail
	case m.records[key].Fence != fence:
		return &backends.Error{Class: backends.ErrConflict}
	}
	do()
	return nil
}

func (m *maps) read(do func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
	if m.fails() {
		return m.fail
	}
	return nil
}

func (m *maps) fails() bool {
	m.spared--
	return m.fail != nil && m.spared < 0
}

func (m *maps) Read(_ context.Context, key string) (record durable.StoredRecord, err error) {
	err = m.read(func() { record = m.records[key] })
	return record, err
}

func (m *maps) Commit(_ context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	err := m.locked(key, fence, func() {
		next.Fence = newFence()
		held := m.records[key]
		if next.Behind && !held.Behind || held.Parked {
			m.since[key] = time.Now()
		}
		next.Behind, next.Refusal = next.Behind || held.Behind, held.Refusal
		m.records[key] = next
	})
	return next, err
}

func (m *maps) Refuse(_ context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	pending := false
	err := m.locked(key, fence, func() {
		held := m.records[key]
		if pending = held.Behind; !pending {
			return
		}
		if held.Parked && !parked {
			m.since[key] = time.Now()
		}
		held.Fence, held.Refusal, held.Parked = newFence(), refusal, parked
		m.records[key] = held
	})
	if err == nil && !pending {
		err = &backends.Error{Class: backends.ErrConflict}
	}
	return err
}

func (m *maps) Settle(_ context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	return m.locked(key, fence, func() {
		m.records[key] = durable.StoredRecord{Fence: newFence(), Body: m.records[key].Body}
		if view != nil {
			m.views[key] = view
		}
		m.insert(key, rows)
	})
}

func (m *maps) Put(_ context.Context, key string, rows []durable.StoredRow) error {
	return m.read(func() { m.insert(key, rows) })
}

func (m *maps) insert(key string, rows []durable.StoredRow) {
	for _, r := range rows {
		if !slices.ContainsFunc(m.rows[key], func(held durable.StoredRow) bool { return held.ID == r.ID }) {
			m.rows[key] = append(m.rows[key], r)
		}
	}
}

func (m *maps) Delete(_ context.Context, key string, fence backends.Fence) error {
	return m.locked(key, fence, func() {
		delete(m.records, key)
		delete(m.views, key)
		delete(m.rows, key)
	})
}

func (m *maps) View(_ context.Context, key string) (view []byte, err error) {
	err = m.read(func() { view = m.views[key] })
	return view, err
}

func (m *maps) Present(_ context.Context, key string, ids []string) (present []string, err error) {
	err = m.read(func() {
		for _, r := range m.rows[key] {
			if slices.Contains(ids, r.ID) {
				present = append(present, r.ID)
			}
		}
	})
	return present, err
}

func (m *maps) Rows(_ context.Context, key string) (rows []durable.StoredRow, err error) {
	err = m.read(func() { rows = slices.Clone(m.rows[key]) })
	return rows, err
}

func (m *maps) RemoveRows(_ context.Context, key string, fence backends.Fence, ids []string) error {
	return m.locked(key, fence, func() {
		m.rows[key] = slices.DeleteFunc(slices.Clone(m.rows[key]), func(r durable.StoredRow) bool { return slices.Contains(ids, r.ID) })
	})
}

func (m *maps) Lag(context.Context) (lag backends.Lag, err error) {
	err = m.read(func() {
		for key, r := range m.records {
			switch {
			case r.Parked:
				lag.Parked++
			case r.Behind:
				lag.Pending, lag.Age = lag.Pending+1, max(lag.Age, time.Since(m.since[key]))
			}
		}
	})
	return lag, err
}

func (m *maps) List(_ context.Context, of durable.Listing, from string) (keys []string, next string, err error) {
	err = m.read(func() {
		var all []string
		for key, r := range m.records {
			if listed := [...]bool{true, r.Behind && !r.Parked, r.Parked}[of]; key >= from && listed {
				all = append(all, key)
			}
		}
		slices.Sort(all)
		if len(all) > 0 {
			keys, next = all[:1], all[0]+"\x00"
		}
	})
	return keys, next, err
}
