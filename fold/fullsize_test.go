package fold_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/suites/fullsize"
)

// takeAndTell is the example's step, with a result that also shows what the step has seen.
func takeAndTell(s Stock, o Order) (next Stock, answer string, changed bool) {
	next, taken, changed := take(s, o)

	switch {
	case !taken:
		return s, fmt.Sprint("only ", s.Left, " left"), false
	case !changed:
		return s, "taken before", false
	}
	return next, fmt.Sprint("taken, ", next.Left, " left"), true
}

// remoteStock returns takeStock for a warehouse behind the network of run. Its requests hold mu, because a Warehouse has no lock.
func remoteStock(run *fullsize.Run, mu *sync.Mutex) fold.FoldWrite[*Warehouse, *StockError, string, Order, string, Stock, string] {
	remote := fold.New[*StockError](takeStock.ID, takeStock.Read, takeAndTell, takeStock.Write, takeStock.Retry)

	remote.Read = func(w *Warehouse, ctx context.Context, article string) (stock Stock, err error) {
		run.Read(func() {
			mu.Lock()
			defer mu.Unlock()
			stock, err = w.Read(ctx, article)
		})
		return stock, err
	}
	remote.Write = func(w *Warehouse, ctx context.Context, article string, read, next Stock) (Stock, error) {
		stored, err := fullsize.Send(run, ctx, func() (Stock, error) {
			mu.Lock()
			defer mu.Unlock()
			return w.Write(ctx, article, read, next)
		})
		if errors.Is(err, faults.ErrLost) {
			return Stock{}, &StockError{}
		}
		return stored, err
	}
	return remote
}

// A duplicate is told only "taken before", so the model gets each order's position from the record. The
// answers are checked afterwards. An order of a negative amount returns pieces.
func TestTheWarehouseAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		var mu sync.Mutex
		warehouse := &Warehouse{stock: map[string]Stock{}} // guarded by mu
		told := map[string]string{}                        // guarded by mu

		start := func() fullsize.Submit[int] {
			config := ferry.Config{Observer: run.Observer()}
			lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), func(o Order) string { return o.Article }, remoteStock(run, &mu).Provide(warehouse).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				answer, err := lanes.Submit(ctx, Order{in.ID, fullsize.Key, -in.Cents})
				if strings.HasPrefix(answer, "only ") {
					return 0, fullsize.ErrRejected
				}

				mu.Lock()
				defer mu.Unlock()
				told[in.ID] = answer
				return slices.Index(warehouse.stock[fullsize.Key].Orders, in.ID), err
			}
		}
		position := func(line fullsize.Line) int { return line.Number }

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: position, RejectsOverdrafts: true})

		assert.Equal(t, warehouse.stock[fullsize.Key].Left, history.Balance())
		assert.EqualSlices(t, warehouse.stock[fullsize.Key].Orders, history.IDs())
		for _, line := range history.Lines {
			if told[line.ID] != "taken before" {
				assert.Equal(t, told[line.ID], fmt.Sprint("taken, ", line.Balance, " left"))
			}
		}
	})
}
