package script

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
)

// runRetention leaves the progress of a pass, a fact, and two entries of a key that has its service's name.
func runRetention(ctx context.Context, s *stores.Store) error {
	d := goferry.Define("counter", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	d.Retention = goferry.Retention{Entries: time.Hour, IDs: time.Hour}
	d.Finished = func(sum int) bool { return sum > 0 }

	service, err := goferry.Open(ctx, database{s}, d)
	if err != nil {
		return err
	}

	_, first := service.Submit(ctx, "counter", "1", 3)
	_, second := service.Submit(ctx, "counter", "2", 4)
	return errors.Join(first, second, service.Close(ctx)) // Close waits for the pass.
}
