package service

import (
	"context"
	"iter"

	"github.com/goferry/goferry/internal/stable/listing"
)

// keysAtOnce is how many keys are read concurrently, so that the store can group the reads.
const keysAtOnce = 128

func (s *Service) Keys(ctx context.Context) iter.Seq2[string, error] {
	return s.listing().All(ctx)
}

func (s *Service) ListKeys(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	keys, err := s.listing().Page(ctx, prefix, after, limit)
	return keys, operatorError(err)
}

func (s *Service) listing() listing.Service {
	return listing.Service{Engine: s.Engine, Store: s.Store, Retry: s.model.Retry}
}
