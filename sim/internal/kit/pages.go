package kit

import (
	"slices"
	"time"

	"github.com/goferry/goferry/failure"
)

// A listing is tried with enough keys to exceed a page of 256, and then with as many as can be written in
// pagesTime, up to a number that exceeds a page of 1,024.
const (
	minListed, maxListed = 300, 1100
	pagesTime            = time.Second / 4
)

// inputsToPend is how many inputs a script commits to make a key pending. The first may have nothing to project.
const inputsToPend = 4

// pages checks that a listing has all of many pending keys. The keys have no sessions, which would list
// them all after each projection.
func (s *script) pages() {
	if s.broken != nil {
		return
	}

	if err := s.listMany(); err != nil {
		s.broke(Accepted, "many keys could not be written, listed and projected: %s", firstLine(err))
	}
}

// listMany makes many keys pending, lists them, and projects them, so that later listings are short again.
func (s *script) listMany() (err error) {
	defer failure.Recover(&err)

	keys, err := s.createMany()
	if err != nil || len(keys) == 0 {
		return err
	}

	listed, err := s.store.listUntil(s.ctx, func(listed []any) bool { return len(without(keys, listed)) == 0 })
	if err != nil {
		s.broke(ListingWorks, "%d pending keys could not be listed: %v", len(keys), err)
		return nil
	}
	if missing := without(keys, listed); len(missing) > 0 {
		s.broke(Pages, "%d keys are pending, and a listing had only %d of them", len(keys), len(keys)-len(missing))
		return s.resumeAll(keys)
	}

	// If only the key that came last stays pending, a filtered scan has empty pages before it.
	inOrder := among(listed, keys)
	last := inOrder[len(inOrder)-1]
	others := without(keys, []any{last})
	if err := s.resumeAll(others); err != nil {
		return err
	}

	listed, err = s.store.listUntil(s.ctx, func(listed []any) bool { return slices.Contains(listed, last) })
	if err != nil {
		s.broke(ListingWorks, "the pending keys could not be listed: %v", err)
		return nil
	}
	if !slices.Contains(listed, last) {
		s.broke(Pages, "the key %q is pending, and was no longer listed when the %d keys before it had been projected", last, len(others))
	}
	return s.resumeAll([]any{last})
}

// createMany commits an input to each of many keys, and returns those that are pending then.
func (s *script) createMany() (pending []any, err error) {
	// All keys are drawn, so that those of later checks do not depend on the speed of the store.
	var keys []any
	for range maxListed {
		keys = append(keys, s.store.NewKey())
	}

	began := time.Now()
	for i, key := range keys {
		if i >= minListed && time.Since(began) >= pagesTime {
			break
		}

		isPending, err := s.create(key)
		if err != nil {
			return nil, err
		}
		if isPending {
			pending = append(pending, key)
		}
	}
	return pending, nil
}

// create commits the first input of key, and does not project it. If that has nothing to project, it adds a few more.
func (s *script) create(key any) (pending bool, err error) {
	record, err := s.store.Read(s.ctx, key)
	for n := 0; n < inputsToPend && err == nil && !pending; n++ {
		next, _ := s.store.Step(record, key, n)
		record, err = s.store.Write(s.ctx, key, record, next)
		pending = err == nil && s.store.Pending(record)
	}
	return pending, err
}

func (s *script) resumeAll(keys []any) error {
	for _, key := range keys {
		if _, err := s.store.Resume(Direct, never, s.ctx, key); err != nil {
			return err
		}
	}
	return nil
}
