package main

func Example() {
	main()
	// Output:
	// ann 1 projected <nil>
	// bob 2 projected <nil>
	// ann 1 projected <nil>
}
