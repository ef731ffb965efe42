package fold_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
)

// Stock is the record of an article: how much is left, the orders that were served, and the
// version.
type Stock struct {
	Version int
	Left    int
	Orders  []string
}

// Order is an order of some pieces of an article.
type Order struct {
	ID      string
	Article string
	Take    int
}

func (o Order) Ident() string { return o.ID }

// StockError is the error of the warehouse.
type StockError struct{ Conflict bool }

func (e *StockError) Error() string    { return fmt.Sprintf("conflict: %v", e.Conflict) }
func (e *StockError) NotWritten() bool { return e.Conflict }

// Warehouse is a store to which another program writes too.
type Warehouse struct {
	stock map[string]Stock
	rival func()
}

func (w *Warehouse) Read(_ context.Context, article string) (Stock, error) {
	return w.stock[article], nil
}

func (w *Warehouse) Write(_ context.Context, article string, read, next Stock) (Stock, error) {
	if rival := w.rival; rival != nil {
		w.rival = nil
		rival()
	}
	if w.stock[article].Version != read.Version {
		return Stock{}, &StockError{Conflict: true}
	}
	next.Version = read.Version + 1
	w.stock[article] = next
	return next, nil
}

// take is the step. It recognizes duplicates, rejects an order for more than is left, and serves all
// others.
func take(s Stock, o Order) (next Stock, taken, changed bool) {
	switch {
	case slices.Contains(s.Orders, o.ID):
		return s, true, false // The order was applied before.
	case o.Take > s.Left:
		return s, false, false // A rejection is a result, and not an error.
	}
	s.Left -= o.Take
	s.Orders = append(slices.Clip(s.Orders), o.ID) // With Clip, append allocates a new array.
	return s, true, true
}

var takeStock = fold.New[*StockError](Order.Ident, (*Warehouse).Read, take, (*Warehouse).Write,
	schedule.Exponential(10*time.Millisecond).Jittered().And(schedule.Recurs(5)))

// The first attempt reads 10 boxes, but another program sells 6 before the write. The second attempt reads 4, which is
// enough for only one of the two orders. The third input repeats the first.
func Example() {
	warehouse := &Warehouse{stock: map[string]Stock{"tea": {Version: 1, Left: 10}}}
	warehouse.rival = func() { warehouse.stock["tea"] = Stock{Version: 2, Left: 4, Orders: []string{"theirs"}} }

	orders := []Order{{"o1", "tea", 3}, {"o2", "tea", 3}, {"o1", "tea", 3}}
	results, err := takeStock.Provide(warehouse).Call(context.Background(), "tea", orders)
	for i, taken := range results {
		fmt.Println(orders[i].ID, "taken:", taken)
	}
	fmt.Println("left:", warehouse.stock["tea"].Left, "error:", err)
	// Output:
	// o1 taken: true
	// o2 taken: false
	// o1 taken: true
	// left: 1 error: <nil>
}

func ExampleError() {
	warehouse := &Warehouse{stock: map[string]Stock{"tea": {Version: 1, Left: 10}}}
	warehouse.rival = func() { warehouse.stock["tea"] = Stock{Version: 2} }
	impatient := takeStock
	impatient.Retry = schedule.Stop()

	_, err := impatient.Provide(warehouse).Call(context.Background(), "tea", []Order{{"o1", "tea", 3}})
	if e, ok := errors.AsType[*fold.Error](err); ok {
		fmt.Println("key:", e.Key, "attempts:", e.Attempts, "phase:", e.Phase, "unknown:", e.Unknown)
	}
	fmt.Println(err)
	// Output:
	// key: tea attempts: 1 phase: write unknown: false
	// fold: write "tea" (attempts: 1): conflict: true
}
