package capacity_test

import (
	"testing"
	"time"
)

// A deployment repairs the receiver, and every process begins to retry all pending keys.
func TestABacklogOfLettersFailsNoCommand(t *testing.T) {
	for name, via := range map[string]carrier{"route": route, "message": message} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			sc := scene{via: via, repaired: 2000, processes: 3, capacity: 1000, rate: sendingLoad50, seconds: 8}
			res := sc.play(t)
			if res.failed+res.undelivered > 0 {
				t.Error("want every command to succeed, and to be delivered")
			}
		})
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
