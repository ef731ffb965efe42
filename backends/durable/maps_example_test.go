package durable_test

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Visit is an input. Visitors is the body of a record: the names of all who were there.
type Visit struct{ Visitor string }

func (v Visit) Ident() string { return v.Visitor }

type Visitors struct{ Names []string }

// A pipeline is written once for the type of the store, and runs with a store on any engine.
func Example() {
	type Store = *durable.Store[string, Visitors, int]
	write := projected.WholeRecord(
		fold.New[*backends.Error](Visit.Ident, Store.Read, backends.Step(visit), Store.Commit, schedule.Recurs(3)),
		backends.Record[Visitors].Pending,
		Store.Project,
	)

	// newMaps is an engine of this package's tests. Write db.Kind("visitors") in its place, with a db from sqlite.Open.
	engine := newMaps()
	store := durable.New[string](engine, func(v Visitors) int { return len(v.Names) })
	outcomes, err := write.Provide(store).Call(context.Background(), "museum", []Visit{{"ada"}, {"bob"}, {"ada"}})
	for _, o := range outcomes {
		fmt.Println(o.Status, o.Result)
	}
	count, shown, viewErr := store.View(context.Background(), "museum")
	fmt.Println(count, shown, err, viewErr)
	stored, err := engine.Read(context.Background(), "museum")
	fmt.Println(string(stored.Body), err)

	// Output:
	// projected visitor 1
	// projected visitor 2
	// projected visitor 1
	// 2 true <nil> <nil>
	// {"Names":["ada","bob"]} <nil>
}

func visit(body Visitors, v Visit) (next Visitors, answer string, changed bool) {
	for i, name := range body.Names {
		if name == v.Visitor {
			return body, fmt.Sprint("visitor ", i+1), false
		}
	}
	names := append(append([]string{}, body.Names...), v.Visitor)
	return Visitors{names}, fmt.Sprint("visitor ", len(names)), true
}
