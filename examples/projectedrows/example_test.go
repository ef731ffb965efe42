package main

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends/memory"
)

// This is a main function for a copy of main.go.
func Example() {
	ctx := context.Background()
	l := Start(write, memory.NewRows[string](rows, Row.id), Hooks{})

	for _, e := range []Entry{{"a", "ann", 500}, {"b", "ann", -200}, {"a", "ann", 500}} {
		answer, inView, err := l.Book(ctx, e)
		if err != nil {
			fmt.Println("submit it again:", err)
			continue
		}
		fmt.Printf("%s: number %d, duplicate %t, in the view %t\n", e.ID, answer.Number, answer.Duplicate, inView)
	}

	if err := l.Close(ctx); err != nil {
		fmt.Println(err)
	}
	// Output:
	// a: number 0, duplicate false, in the view true
	// b: number 1, duplicate false, in the view true
	// a: number 0, duplicate true, in the view true
}
