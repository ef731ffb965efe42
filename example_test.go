package goferry_test

import (
	"context"
	"fmt"
	"log"

	"github.com/goferry/goferry"
)

func Example() {
	const ErrSoldOut = goferry.Rejection("sold out")
	show := goferry.Define("show", func(sold, seats int) ([]int, error) {
		if sold+seats > 100 {
			return nil, ErrSoldOut
		}
		return []int{seats}, nil
	}, func(sold, seats int) int { return sold + seats })

	ctx := context.Background()
	shows, err := goferry.Open(ctx, goferry.Memory(), show)
	if err != nil {
		log.Fatal(err)
	}
	defer shows.Close(ctx)
	for _, id := range []string{"order-1", "order-1", "order-2"} {
		result, err := shows.Submit(ctx, "hamlet", id, 60)
		fmt.Println(id, result.Offset, err)
	}
	// Output:
	// order-1 0 <nil>
	// order-1 0 <nil>
	// order-2 1 sold out
}
