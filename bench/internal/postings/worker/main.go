// Worker runs rounds of the postings benchmark for another process: see [suite.Suite.InBuilds].
package main

import (
	"context"
	"log"
	"os"

	"github.com/goferry/goferry/bench/internal/postings"
	"github.com/goferry/goferry/bench/internal/suite"
)

func main() {
	if err := suite.Serve(context.Background(), postings.Compared, os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}
