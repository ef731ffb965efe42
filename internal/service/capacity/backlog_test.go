package capacity_test

import (
	"testing"
	"time"
)

// A deployment repairs the receiver, and every process begins to retry all pending keys. Most runs fail no command, but
// the retries fill the store until commands are late, and some runs fail a few percent. With a heartbeat for each
// retry, about half fail.
func TestABacklogOfMessagesLetsCommandsThrough(t *testing.T) {
	t.Parallel()

	sc := scene{via: message, repaired: 2000, processes: 3, capacity: 1000, rate: sendingLoad50, seconds: 8}
	res := sc.play(t)

	commands := res.sent - sc.repaired
	if 5*res.failed >= commands {
		t.Errorf("%d of %d commands failed, want under a fifth", res.failed, commands)
	}
	if res.undelivered > 0 {
		t.Errorf("%d entries were never delivered", res.undelivered)
	}
}

// Each process has its own bound on retries, and six of them together still crowd the commands out for a while. With -v,
// lastFailure in the log says for how long.
func TestCommandsRecoverFromABacklogThatSixProcessesRetry(t *testing.T) {
	t.Parallel()

	sc := scene{via: message, repaired: 5000, processes: 6, capacity: 1000, rate: sendingLoad50, seconds: 90}
	res := sc.play(t)
	if res.lastFailure >= time.Duration(sc.seconds)*time.Second {
		t.Error("commands failed until the load ended")
	}
	if res.undelivered > 0 {
		t.Errorf("%d entries were never delivered", res.undelivered)
	}
}
