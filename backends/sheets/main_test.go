package sheets_test

import (
	"flag"
	"os"
	"runtime/debug"
	"strconv"
	"testing"
)

// TestMain lowers the number of histories in the simulations unless the command line sets it,
// because each check of theirs is a whole history. For more, use go test -run Simulat
// -rapid.checks=1000.
func TestMain(m *testing.M) {
	flag.Parse()
	asked := os.Getenv("RAPID_CHECKS") != ""
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "rapid.checks" })
	if !asked {
		checks := histories
		if testing.Short() {
			checks = 5
		}
		_ = flag.Set("rapid.checks", strconv.Itoa(checks))
		if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
			_ = seed.Set("1") // So few random histories would sometimes miss a required event.
		}
	}
	debug.SetGCPercent(800) // The servers make much garbage and keep little. This saves a third of the time.
	os.Exit(m.Run())
}
