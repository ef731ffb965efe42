// Worker runs rounds of the postings benchmark for another process: see [postings.Against].
package main

import (
	"context"
	"log"
	"os"

	"github.com/goferry/goferry/bench/internal/postings"
)

func main() {
	if err := postings.Work(context.Background(), os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}
