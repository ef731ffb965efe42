package capacity_test

import "testing"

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
