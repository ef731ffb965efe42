module github.com/goferry/goferry

go 1.26.0

// For audit, enginetest, sim and servicesim: the other public packages import the standard library only.
require (
	github.com/anishathalye/porcupine v1.3.1
	github.com/sourcegraph/conc v0.3.0
	pgregory.net/rapid v1.3.0
)

// Test dependencies.
require go.uber.org/goleak v1.3.0

require go.uber.org/multierr v1.11.0 // indirect
