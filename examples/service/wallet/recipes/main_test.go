package recipes

import (
	"flag"
	"log"
	"testing"
)

// The recipes are small, so a quarter of servicesim's usual histories keeps CI quick. -rapid.checks overrides that.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", "25"); err != nil {
		log.Fatal(err)
	}

	m.Run()
}
