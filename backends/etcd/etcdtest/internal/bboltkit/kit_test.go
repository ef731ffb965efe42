// These tests give tables on bbolt to the kit of sim.ForOutbox. They are in this module because it depends on bbolt anyway,
// and the core does not.
package bboltkit_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// isFailing is set in the process in which the kit is meant to fail.
const isFailing = "GOFERRY_KIT_FAILS"

func runKit(t *testing.T, l layout, lends string) {
	open := func(t *testing.T) *table { return openTable(t, l, lends) }
	sim.ForOutbox(open, outbox.Config{}, func(id string) []byte { return []byte("the row of " + id) }).Test(t)
}

// layouts has the page sizes of usual machines, with buckets at each alignment.
func layouts() (all []layout) {
	for _, pageSize := range []int{4 << 10, 16 << 10, 64 << 10} {
		for length := range 8 {
			prefix := strings.Repeat("x", length)
			all = append(all, layout{pageSize, false, prefix}, layout{pageSize, true, prefix})
		}
	}
	return all
}

func TestTheKitFindsTheBytesOfATransaction(t *testing.T) {
	t.Parallel()

	for _, request := range []string{"Get", "Find"} {
		t.Run(request, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				for _, l := range layouts() {
					t.Run(fmt.Sprint(l), func(t *testing.T) { runKit(t, l, request) })
				}
				return
			}

			t.Parallel()
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run="+t.Name()+"//^requests$")
			child.Env = append(os.Environ(), isFailing+"=yes")
			said, _ := child.CombinedOutput() // It is meant to fail.

			if got := strings.Count(string(said), "that Table."+request+" had returned has changed afterwards"); got != len(layouts()) {
				t.Errorf("the kit has named %d of %d tables:\n%s", got, len(layouts()), said)
			}
		})
	}
}

func TestTheKitPassesATableThatCopies(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}
	runKit(t, layout{pageSize: 4 << 10}, "")
}
