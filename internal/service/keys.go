package service

import (
	"context"
	"iter"

	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/service/listing"
)

// Keys yields every key that has entries and is not deleted, in no particular order. It stops after an error.
func (s *Service) Keys(ctx context.Context) iter.Seq2[string, error] {
	return s.listing().All(ctx)
}

// ListKeys returns one page of [Service.Keys]: up to limit keys that start with prefix. If the parameter after is not
// empty, the page has only keys that follow that key.
func (s *Service) ListKeys(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	prefix, after = unshare.Pair(prefix, after) // A shared read can outlive this call.
	keys, err := s.listing().Page(ctx, prefix, after, limit)
	return keys, operatorError(err)
}

// listing returns the value that lists the keys of this service. The code for that is in package listing, so that
// ferryctl can share it and list the same keys.
func (s *Service) listing() listing.Service {
	return listing.Service{Engine: s.Engine, Store: s.Store, Retry: s.model.Retry}
}
