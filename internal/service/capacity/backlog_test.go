package capacity_test

import "testing"

// A deployment repairs the receiver, and every process begins to retry all pending keys.
func TestABacklogOfMessagesLetsCommandsThrough(t *testing.T) {
	scene{via: message, repaired: 2000, processes: 3, capacity: 1000, rate: sendingLoad50, seconds: 8}.checkBacklog(t)
}

// Each process has its own bounds, so six of them make the store's queue twice as long.
func TestABacklogThatSixProcessesRetryLetsCommandsThrough(t *testing.T) {
	scene{via: message, repaired: 5000, processes: 6, capacity: 1000, rate: sendingLoad50, seconds: 90}.checkBacklog(t)
}

func (sc scene) checkBacklog(t *testing.T) {
	t.Parallel()

	res := sc.play(t)
	if res.failed > 0 {
		t.Errorf("%d of %d commands failed, want none", res.failed, res.sent-sc.repaired)
	}
	if res.undelivered > 0 {
		t.Errorf("%d entries were never delivered", res.undelivered)
	}

	// Whether a flood of calls makes a command fail is partly chance, so the flood itself is checked too.
	if limit := 1024 * sc.processes; res.storeCalls > limit {
		t.Errorf("the store had %d calls at once, want at most %d", res.storeCalls, limit)
	}
}
