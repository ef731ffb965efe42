package pgserver

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// forkingServer stands in for a server to which clients keep connecting. Each child waits for the
// end of file 3, and then reports that it is still alive.
const forkingServer = `
for n in $(seq 200); do
	(read line <&3; echo survived) &
	echo forked
	sleep 0
done
wait
`

func TestKillLeavesNoChildOfAServerThatForks(t *testing.T) {
	if _, err := exec.LookPath("ps"); err != nil {
		t.Skip(err)
	}

	for round := range 10 {
		if n := survivorsOfKill(t); n > 0 {
			t.Fatalf("round %d: %d children survived, want none", round, n)
		}
	}
}

// survivorsOfKill kills a server while it forks, and counts the children that are left.
func survivorsOfKill(t *testing.T) int {
	t.Helper()

	gate, release, err := os.Pipe()
	assert.Must(t, err)
	defer gate.Close()
	defer release.Close()

	output, stdout, err := os.Pipe()
	assert.Must(t, err)
	defer output.Close()

	process := exec.Command("sh", "-c", forkingServer)
	process.Stdout = stdout
	process.ExtraFiles = []*os.File{gate}

	var server Server
	assert.Must(t, server.launch(process))
	assert.Must(t, stdout.Close())

	lines := bufio.NewReader(output)
	assert.Must(t, assert.Err(lines.ReadString('\n')))

	server.Kill()
	assert.Must(t, release.Close())

	said, err := io.ReadAll(lines)
	assert.Must(t, err)

	return strings.Count(string(said), "survived")
}
