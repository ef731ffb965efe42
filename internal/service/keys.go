package service

import (
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
)

// keysAtOnce is how many keys are read concurrently, so that the store can group the reads.
const keysAtOnce = 128

func (s *Service) Keys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var page []string
		for key, err := range s.Logs.Keys(ctx) {
			if err != nil {
				yield("", err)
				return
			}
			if page = append(page, key); len(page) == keysAtOnce {
				if !s.yieldLive(ctx, page, yield) {
					return
				}
				page = page[:0]
			}
		}
		s.yieldLive(ctx, page, yield)
	}
}

func (s *Service) yieldLive(ctx context.Context, keys []string, yield func(string, error) bool) bool {
	deleted, errs := make([]bool, len(keys)), make([]error, len(keys))
	var reads sync.WaitGroup
	for i, key := range keys {
		reads.Go(func() {
			log, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (envelope.Log, error) { return s.Store.Read(ctx, key) })
			if deleted[i] = log.State.Deleted; !errors.Is(err, backends.ErrUndecodable) && !errors.Is(err, ErrInvalid) { // Those keys exist.
				errs[i] = err
			}
		})
	}
	reads.Wait()
	for i, key := range keys {
		if errs[i] != nil {
			yield("", errs[i])
			return false
		}
		if !deleted[i] && !yield(key, nil) {
			return false
		}
	}
	return true
}
