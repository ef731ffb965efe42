package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/schedule"
)

const (
	latency   = 20 * time.Millisecond
	readQuota = 200 // calls a second, of any size
)

// store simulates a remote store with a multi-get and a conditional write.
type store struct {
	mu        sync.Mutex
	records   map[int]record
	readCalls int       // including those that were throttled
	window    time.Time // when the current second of the quota began
	used      int       // of the quota, in that second
}

func newStore() *store { return &store{records: map[int]record{}} }

// getMany returns the records of those pages that have one.
func (s *store) getMany(ctx context.Context, pages []int) (map[int]record, error) {
	if err := schedule.Sleep(ctx, latency); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	if time.Since(s.window) >= time.Second {
		s.window, s.used = time.Now(), 0
	}
	s.readCalls++
	s.used++
	if s.used > readQuota {
		return nil, &backends.Error{Op: "read", Class: backends.ErrRefused, Err: errors.New("quota exceeded")}
	}

	found := map[int]record{}
	for _, page := range pages {
		if r, ok := s.records[page]; ok {
			found[page] = r
		}
	}
	return found, nil
}

// put stores next if the page still has the record that was read.
func (s *store) put(ctx context.Context, page int, read, next record) (record, error) {
	if err := schedule.Sleep(ctx, latency); err != nil {
		return record{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.records[page].version != read.version {
		return record{}, &backends.Error{Op: "commit", Key: page, Class: backends.ErrConflict}
	}
	next.version = read.version + 1
	s.records[page] = next
	return next, nil
}
