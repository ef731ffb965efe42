package servicesim_test

import (
	"flag"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// This runs the example of Check, whose file may hold no test if the documentation is to show all of it.
// It is not parallel, because it lowers the number of histories that TestMain has set.
func TestExample(t *testing.T) {
	checks := flag.Lookup("rapid.checks").Value
	before := checks.String()
	assert.Must(t, checks.Set("10"))
	defer func() { assert.NoError(t, checks.Set(before)) }()

	checkShows(t)
}
