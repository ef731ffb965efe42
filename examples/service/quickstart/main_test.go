package main

import (
	"log"
	"os"
)

func Example() {
	dir, err := os.MkdirTemp("", "quickstart")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chdir(dir); err != nil { // Examples run after all tests.
		log.Fatal(err)
	}
	main()
	main()
	// Output:
	// 500 <nil>
	// 500 <nil>
}
