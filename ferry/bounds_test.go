package ferry_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// wantRoom checks that exactly n inputs find room, by filling a ferry with one slot again. If a
// place was not given back there is room for fewer, and if it was given back twice, for more.
func (p *port) wantRoom(n int) {
	p.t.Helper()
	p.wantRest()
	p.submit("z0")
	p.wantOut("z0")
	keys := "abcdefghijklmnopqrstuvw"
	for i := range n {
		p.submit(keys[i : i+1])
	}
	p.wantStats(0, n, 1)
	over := p.submit("x")
	if over.done() {
		wantBound(p.t, over.err(), ferry.MaxQueued)
	} else {
		p.wantStats(1, n, 1)
	}
	p.landAll()
}

func TestExactLimits_RejectRefusesBeforeAnythingIsQueued(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 3, MaxQueuedPerKey: 2, MaxQueuedWeight: 10, MaxWeight: 8})
		p.submit("z*7")
		p.submit("a1*2", "a2*2")
		wantBound(t, p.submit("a3").err(), ferry.MaxQueuedPerKey)
		wantBound(t, p.submit("b1*7").err(), ferry.MaxQueuedWeight)
		p.submit("b2*6")
		wantBound(t, p.submit("b3").err(), ferry.MaxQueued)
		wantBound(t, p.submit("c1*1").err(), ferry.MaxQueued)
		wantBound(t, p.submit("a4").err(), ferry.MaxQueuedPerKey)
		p.wantStats(0, 3, 1)
		assert.Equal(t, p.Stats().QueuedWeight, 10)
		if got := p.Stats().Lanes; got != 3 {
			t.Errorf("lanes: got %d, want 3: a refused input leaves none", got)
		}
		p.landAll()
		p.wantLog("z*7", "a1*2 a2*2", "b2*6")
		refused := p.Stats().Refused
		if refused[ferry.MaxQueued] != 2 || refused[ferry.MaxQueuedWeight] != 1 || refused[ferry.MaxQueuedPerKey] != 2 {
			t.Errorf("refused: got %v", refused)
		}
		p.wantRoom(3)
	})
}

func TestExactLimits_WaitersAreAdmittedFirstComeFirstServed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 2, MaxBatch: 1, Overflow: ferry.Wait})
		p.submit("z0", "a1", "b1", "c1", "d1", "e1")
		p.wantStats(3, 2, 1)
		for _, want := range []string{"z0", "a1", "b1", "c1", "d1", "e1"} {
			p.wantOut(want)
			p.landAllOnce()
		}
		p.wantRoom(2)
	})
}

func TestExactLimits_ALightArrivalDoesNotOvertakeAHeavyWaiter(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxBatch: 1, MaxQueuedWeight: 10, Overflow: ferry.Wait})
		p.submit("z*10")
		p.submit("a*6", "b*6", "c*1")
		p.wantStats(2, 1, 1)
		p.land("z")
		p.wantOut("a*6")
		p.wantStats(0, 2, 1)
		p.land("a")
		p.wantOut("b*6")
		p.landAll()
		p.wantLog("z*10", "a*6", "b*6", "c*1")
	})
}

func TestExactLimits_AWaiterHasTheKeysPlaceFirstAndThenTheSharedRoom(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 4, MaxQueuedPerKey: 2, MaxBatch: 1, Overflow: ferry.Wait})
		p.submit("z0")
		// The hot key fills its places. Its other inputs wait without taking room, so two inputs of
		// other keys are accepted at once.
		hot := p.submit(many("h", 10)...)
		p.wantStats(8, 2, 1)
		p.submit("a1", "b1")
		p.wantStats(8, 4, 1)
		// The queue is full now. c waits for room, and has a place of its key.
		p.submit("c1", "c2", "c3", "d1")
		p.wantStats(12, 4, 1)
		p.land("z")
		p.wantOut("h1") // Its place goes to h3, which then waits for room behind c1 and c2. Its room goes to c1.
		p.wantStats(11, 4, 1)
		for range 17 {
			p.landAllOnce()
		}
		p.wantOut()
		hot.wantAnswer(t)
		p.wantLog("z0", "h1", "a1", "b1", "h2", "c1", "d1", "c2", "h3", "c3", "h4", "h5", "h6", "h7", "h8", "h9", "h10")
	})
}

// A quarter of MaxQueued is kept for keys that have less in the queue than is left of it.
func TestExactLimits_FloodedKeysLeaveRoomForOthers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 12, MaxQueuedPerKey: 9})
		p.submit("z0")
		p.submit(many("a", 5)...)
		p.submit(many("b", 4)...)
		p.wantStats(0, 9, 1)
		wantBound(t, p.submit("a6").err(), ferry.MaxQueued)
		wantBound(t, p.submit("b5").err(), ferry.MaxQueued)
		p.submit("c1", "c2") // 3 are left, then 2.
		wantBound(t, p.submit("c3").err(), ferry.MaxQueued)
		p.submit("d1")
		p.wantStats(0, 12, 1)
		wantBound(t, p.submit("e1").err(), ferry.MaxQueued)
		p.landAll()
	})
}

// What MaxQueuedPerKey allows, a key can have when it is alone.
func TestExactLimits_AKeyAloneHasAllItsPlaces(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 8, MaxQueuedPerKey: 8})
		p.submit("z0")
		p.submit(many("a", 8)...)
		p.wantStats(0, 8, 1)
		p.landAll()
	})
}

// Those that wait because their keys hold much are no line for others. But nobody passes an input
// of its own key, nor takes the weight that the first of them needs.
func TestExactLimits_KeysThatHoldLittlePassThoseThatWait(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 8, MaxQueuedPerKey: 5, MaxQueuedWeight: 10, Overflow: ferry.Wait})
		p.submit("z0", "a1*5", "a2", "a3", "a4", "b1", "b2")
		for _, next := range []struct {
			input           string
			waiting, queued int
		}{
			{"b3*1", 1, 6}, // 2 are left, and b has 2.
			{"c1*6", 2, 6}, // It is too heavy.
			{"c2", 3, 6},   // There is room, but c1 was first.
			{"d1*5", 3, 7},
			{"e1", 4, 7}, // There is room, but b3 has no weight left.
		} {
			p.submit(next.input)
			p.wantStats(next.waiting, next.queued, 1)
		}
		p.landAll()
	})
}

// What is accepted of a key has no gap.
func TestExactLimits_SubmitAllRefusesTheRestOfAKey(t *testing.T) {
	for name, tt := range map[string]struct {
		overflow ferry.Overflow
		accepted []string
	}{
		"Reject":   {ferry.Reject, []string{"a1*6", "b1*1"}},
		"WaitUpTo": {ferry.WaitUpTo(time.Second), []string{"a1*6"}}, // b1 waited behind a2.
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{MaxInFlight: 1, MaxQueuedWeight: 10, Overflow: tt.overflow})
			p.submit("z0")
			inputs := []string{"a1*6", "a2*5", "a3*1", "b1*1", "a4*1"}
			var errs []error
			go func() { _, errs = p.SubmitAll(context.Background(), inputs) }()
			pass(time.Second)
			refused := p.Stats().Refused[ferry.MaxQueuedWeight]
			p.landAll()
			for i, input := range inputs {
				if !slices.Contains(tt.accepted, input) {
					wantBound(t, errs[i], ferry.MaxQueuedWeight)
					refused--
				} else if errs[i] != nil {
					t.Errorf("%s: got %v, want an answer", input, errs[i])
				}
			}
			if refused != 0 {
				t.Errorf("got %d more refusals counted than there were", refused)
			}
		})
	}
}

func TestExactLimits_TheKeysBoundRefusesFirst(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 2, MaxQueuedPerKey: 1, MaxBatch: 1, Overflow: ferry.WaitUpTo(time.Second)})
		p.submit("z0", "a1", "b1")
		byKey, shared := p.submit("a2"), p.submit("c1")
		pass(time.Second - 1)
		byKey.wantPending(t)
		pass(1)
		wantBound(t, byKey.err(), ferry.MaxQueuedPerKey)
		wantBound(t, shared.err(), ferry.MaxQueued)
		p.landAll()
		p.wantRoom(2)
	})
}

// An input that is withdrawn while it waits for room gives back the place of its key.
func TestExactLimits_APlaceHeldInTheSharedLineIsGivenBack(t *testing.T) {
	for name, leave := range map[string]func(*ticket){
		"cancelled":   func(tk *ticket) { tk.cancel() },
		"out of time": func(*ticket) { pass(time.Second) },
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 1, MaxQueuedPerKey: 1, MaxBatch: 1, Overflow: ferry.WaitUpTo(time.Second)})
			p.submit("z0", "a1")
			gone := p.submit("b1")
			pass(time.Millisecond)
			behind := p.submit("b2") // Waits for the place of b1.
			pass(time.Millisecond)
			leave(gone)
			if !gone.done() {
				t.Fatal("b1: got no answer")
			}
			pass(0)
			p.land("z")
			p.land("a")
			switch name {
			case "cancelled":
				p.land("b")
				behind.wantAnswer(t)
			default:
				wantBound(t, gone.err(), ferry.MaxQueued)
			}
			p.landAll()
			p.wantRoom(1)
		})
	}
}

func TestExactLimits_ACancelledWaiterWakesThoseBehindIt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueuedWeight: 10, Overflow: ferry.Wait})
		p.submit("z0")
		p.submit("a*6")
		heavy := p.submit("b*7")
		light := p.submit("c*3")
		middle := p.submit("d*2")
		p.wantStats(3, 1, 1)
		heavy.cancel()
		heavy.wantNotSent(t, context.Canceled)
		p.wantStats(1, 2, 1) // c fits, d does not.
		light.cancel()
		light.wantNotSent(t, context.Canceled)
		p.wantStats(0, 2, 1)
		p.landAll()
		middle.wantAnswer(t)
		p.wantLog("z0", "a*6", "d*2")
	})
}

func TestExactLimits_AWaiterThatRunsOutOfTimeWakesThoseBehindIt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueuedWeight: 10, Overflow: ferry.WaitUpTo(time.Second)})
		p.submit("z0")
		p.submit("a*6")
		heavy := p.submit("b*7")
		pass(time.Millisecond)
		light := p.submit("c*3")
		pass(time.Second - time.Millisecond)
		wantBound(t, heavy.err(), ferry.MaxQueuedWeight)
		light.wantPending(t)
		p.wantStats(0, 2, 1)
		pass(time.Hour) // It has been accepted, so its time for room does not count any more.
		light.wantPending(t)
		p.landAll()
		light.wantAnswer(t)
	})
}

func TestExactLimits_AWithdrawnInputMakesRoom(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 2, MaxQueuedPerKey: 1, Overflow: ferry.Wait})
		p.submit("z0")
		a1 := p.submit("a1")
		a2, a3 := p.submit("a2"), p.submit("a3")
		p.submit("b1", "c1")
		p.wantStats(3, 2, 1)
		a1.cancel()
		p.wantStats(2, 2, 1) // c1 was the first to wait for room. a2 takes the place of its key and is next.
		a3.cancel()
		a2.cancel()
		p.wantStats(0, 2, 1)
		p.landAll()
		p.wantLog("z0", "b1", "c1")
		p.wantRoom(2)
	})
}

func TestExactLimits_WaitersAreRefusedAtClose(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 2, MaxQueuedPerKey: 1, Overflow: ferry.Wait})
		p.submit("z0")
		accepted := []*ticket{p.submit("a1"), p.submit("b1")}
		refused := []*ticket{p.submit("a2"), p.submit("c1"), p.submit("c2"), p.submit("d1")}
		wait, _ := p.closing()
		for _, tk := range refused {
			tk.wantNotSent(t, ferry.ErrClosed)
		}
		for _, tk := range accepted {
			tk.wantPending(t)
		}
		p.landAll()
		for _, tk := range accepted {
			tk.wantAnswer(t)
		}
		assert.NoError(t, wait())
	})
}

func TestExactLimits_UnlimitedBoundsAreUnlimited(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxBatch: -1, MaxWeight: -1, MaxQueued: -1, MaxQueuedWeight: -1, MaxQueuedPerKey: -1, MaxInFlight: -1})
		p.submit("z0")
		heavy := "*9223372036854775807" // The largest weight there is: sums must not overflow.
		p.submit("z1"+heavy, "z2*0")
		last := p.submit("z3*0")
		p.land("z")
		p.wantOut("z1" + heavy + " z2*0 z3*0")
		p.land("z")
		last.wantAnswer(t)
		for _, key := range "abcdefghijklmnopqrstuvwxy" {
			p.submit(string(key))
		}
		p.wantStats(0, 0, 25)
		p.landAll()
	})
}

func TestExactLimits_ADefaultPlaceForEachKeyIsAQuarterAndAtLeastOne(t *testing.T) {
	for queued, perKey := range map[int]int{1: 1, 3: 1, 8: 2} {
		synctest.Test(t, func(t *testing.T) {
			p := open(t, ferry.Config{MaxQueued: queued})
			p.submit("a0")
			p.submit(many("a", perKey)...)
			p.wantStats(0, perKey, 1)
			wantBound(t, p.submit("ax").err(), ferry.MaxQueuedPerKey)
			p.landAll()
		})
	}
}

func TestExactLimits_SumsOfWeightsDoNotWrapAround(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const half = "*6000000000000000000"
		p := open(t, ferry.Config{})
		p.submit("z0")
		p.submit("a1"+half, "z1"+half)
		wantBound(t, p.submit("b1"+half).err(), ferry.MaxQueuedWeight)
		p.landAll()
	})
}

// The time for which inputs of one SubmitAll may wait for room is counted once for all of them.
func TestExactLimits_SubmitAllWaitsOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxInFlight: 1, MaxQueued: 1, MaxBatch: 1, Overflow: ferry.WaitUpTo(10 * time.Second)})
		p.submit("z0")
		go p.SubmitAll(context.Background(), []string{"a1", "b1", "c1"})
		pass(6 * time.Second)
		p.wantStats(2, 1, 1)
		p.land("z")
		p.wantStats(1, 1, 1)
		pass(4*time.Second - 1)
		p.wantStats(1, 1, 1)
		pass(1)
		p.wantStats(0, 1, 1)
		p.landAll()
	})
}
