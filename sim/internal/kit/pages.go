package kit

import (
	"time"

	"github.com/goferry/goferry/failure"
)

// A listing is tried with enough keys to exceed a page of 256, and then with as many as can be written in
// pagesTime, up to a number that exceeds a page of 1,024.
const (
	minListed, maxListed = 300, 1100
	pagesTime            = time.Second / 4
)

// pages checks that a listing has all of many pending keys. The keys have no sessions, which would list
// them all after each projection.
func (s *script) pages() {
	if s.broken != nil {
		return
	}

	keys, listed, err := s.listMany()
	if err != nil {
		s.broke(Accepted, "many keys could not be written, listed and projected: %s", firstLine(err))
		return
	}

	missing := 0
	for _, key := range keys {
		if !listed[key] {
			missing++
		}
	}
	if missing > 0 {
		s.broke(Pages, "%d keys are pending, and a listing had only %d of them", len(keys), len(keys)-missing)
	}
}

// listMany makes many keys pending, lists them, and projects them, so that later listings are short again.
func (s *script) listMany() (keys []any, listed map[any]bool, err error) {
	defer failure.Recover(&err)

	// All keys are drawn, so that those of later checks do not depend on the speed of the store.
	for range maxListed {
		keys = append(keys, s.store.NewKey())
	}

	began := time.Now()
	for i, key := range keys {
		if i >= minListed && time.Since(began) >= pagesTime {
			keys = keys[:i]
			break
		}
		if err := s.create(key); err != nil {
			return nil, nil, err
		}
	}

	listed = map[any]bool{}
	for key, err := range s.store.PendingKeys(s.ctx) {
		if err != nil {
			return nil, nil, err
		}
		listed[key] = true
	}

	for _, key := range keys {
		if _, err := s.store.Resume(Direct, never, s.ctx, key); err != nil {
			return nil, nil, err
		}
	}
	return keys, listed, nil
}

// create commits the first input of key, and does not project it.
func (s *script) create(key any) error {
	absent, err := s.store.Read(s.ctx, key)
	if err != nil {
		return err
	}
	next, _ := s.store.Step(absent, key, 0)
	_, err = s.store.Write(s.ctx, key, absent, next)
	return err
}
