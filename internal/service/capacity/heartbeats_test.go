package capacity_test

import (
	"fmt"
	"testing"
	"time"
)

// The store is half idle, but the destination's view hangs, so hundreds of deliveries run at once.
func TestHeartbeatsOfSlowDeliveriesLetCommandsThrough(t *testing.T) {
	for _, processes := range []int{1, 3} {
		sc := scene{via: route, processes: processes, destination: time.Hour, deadline: 2 * time.Second, capacity: 500, rate: 50, seconds: 30}
		t.Run(fmt.Sprint(processes), sc.checkBacklog)
	}
}
