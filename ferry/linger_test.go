package ferry_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// pass lets d pass, and then waits until all goroutines of the bubble are blocked.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestBatchFormation_ALingerStartsWithTheFirstInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second})
		p.submit("a1")
		pass(900 * time.Millisecond)
		p.submit("a2", "b1")
		pass(100*time.Millisecond - 1)
		p.wantOut()
		pass(1)
		p.wantOut("a1 a2")
		pass(900*time.Millisecond - 1)
		p.wantOut("a1 a2")
		pass(1)
		p.wantOut("a1 a2", "b1")
		p.land("a", "b")
	})
}

func TestBatchFormation_LingerStartsAfterTheCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second})
		p.submit("a1")
		pass(time.Second)
		p.submit("a2")
		pass(time.Second - 1)
		p.wantOut("a1")
		p.land("a")
		pass(time.Second - 1)
		p.submit("a3")
		p.wantOut()
		pass(1)
		p.wantOut("a2 a3")
		p.land("a")
	})
}

func TestBatchFormation_WhatHasWaitedAsLongDoesNotLinger(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second})
		p.submit("a1")
		pass(time.Second)
		p.submit("a2")
		pass(time.Second)
		p.submit("a3")
		p.land("a")
		p.wantOut("a2 a3")
		p.land("a")
	})
}

func TestBatchFormation_AFullBatchEndsItsLinger(t *testing.T) {
	for name, inputs := range map[string][]string{
		"count":                       {"a1", "a2", "a3"},
		"weight":                      {"a1*4", "a2*6"},
		"weight that does not fit in": {"a1*4", "a2*7"},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{Linger: time.Hour, MaxBatch: 3, MaxWeight: 10})
			start := time.Now()
			p.submit("b1")
			for _, input := range inputs {
				p.wantOut()
				p.submit(input)
			}
			if len(p.keysOut()) != 1 || time.Since(start) != 0 {
				t.Fatalf("calls out after %v: got %v, want one at once", time.Since(start), p.keysOut())
			}
			p.landAll() // What did not fit into the batch lingers by itself.
			pass(time.Hour)
			p.landAll()
		})
	}
}

func TestBatchFormation_AReachedBoundEndsTheLingersOfWhatItCounts(t *testing.T) {
	tests := []struct {
		name   string
		cfg    ferry.Config
		inputs []string // The last one reaches the bound, or does not fit.
		out    []string
		late   []string // Sent when their own linger ends.
	}{
		{"MaxQueued", ferry.Config{MaxQueued: 3, MaxQueuedPerKey: 3}, []string{"a1", "b1", "b2"}, []string{"a1", "b1 b2"}, nil},
		{"MaxQueuedWeight", ferry.Config{MaxQueuedWeight: 9}, []string{"a1*4", "b1*5"}, []string{"a1*4", "b1*5"}, nil},
		{"MaxQueuedWeight, does not fit", ferry.Config{MaxQueuedWeight: 9}, []string{"a1*4", "b1*6"}, []string{"a1*4"}, nil},
		{"MaxQueuedPerKey", ferry.Config{MaxQueuedPerKey: 2}, []string{"b1", "a1", "a2"}, []string{"a1 a2"}, []string{"b1"}},
	}
	for _, tt := range tests {
		for name, overflow := range map[string]ferry.Overflow{"Reject": ferry.Reject, "Wait": ferry.Wait} {
			assert.RunInBubble(t, tt.name+"/"+name, func(t *testing.T) {
				cfg := tt.cfg
				cfg.Linger, cfg.Overflow = time.Hour, overflow
				p := open(t, cfg)
				for _, input := range tt.inputs {
					p.wantOut()
					p.submit(input)
				}
				p.wantSent(tt.out)
				for _, input := range tt.late {
					p.land(p.keysOut()...)
					pass(time.Hour)
					p.wantOut(input)
				}
				p.landAll()
				pass(time.Hour) // The one that did not fit lingers in a queue that has room again.
				p.landAll()
			})
		}
	}
}

// wantSent is wantOut for a test in which an input that waited for room may have been sent too.
func (p *port) wantSent(want []string) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	got := map[string]bool{}
	for _, tr := range p.out {
		got[tr.String()] = true
	}
	for _, out := range want {
		if !got[out] {
			p.t.Fatalf("calls out: got %v, want %q", got, want)
		}
	}
}

// The bound stays reached for as long as an input waits for room, so nothing lingers.
func TestBatchFormation_NothingLingersWhileOneWaitsForSharedRoom(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Hour, MaxInFlight: 1, MaxQueuedWeight: 10, Overflow: ferry.Wait})
		p.submit("a1*10")
		p.wantOut("a1*10")
		p.submit("a2*8", "b1*3", "c1*1")
		p.wantStats(2, 1, 1)
		p.land("a")
		p.wantOut("a2*8") // It did not linger, because b1 was waiting.
		p.wantStats(0, 2, 1)
		p.land("a")
		p.wantOut("b1*3") // c1, which was waiting behind it, ended its linger.
		p.land("b")
		p.wantOut()
		pass(time.Hour)
		p.wantOut("c1*1")
		p.land("c")
	})
}

func TestBatchFormation_CloseEndsAllLingers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Hour, MaxBatch: 2})
		p.submit("a1", "b1", "c1", "c2", "c3", "c4", "c5")
		p.wantOut("c1 c2")
		wait, _ := p.closing()
		p.wantOut("c1 c2", "a1", "b1")
		p.land("c")
		p.wantOut("a1", "b1", "c3 c4") // Batches that form after Close do not linger either.
		p.land("c")
		p.wantOut("a1", "b1", "c5")
		p.land("a", "b", "c")
		assert.NoError(t, wait())
	})
}

func TestBatchFormation_InputsJoinAWaitingLane(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second, MaxInFlight: 1})
		p.submit("z1")
		pass(time.Second)
		p.wantOut("z1")
		p.submit("a1")
		pass(time.Minute)
		p.submit("a2")
		p.wantOut("z1")
		p.land("z")
		p.wantOut("a1 a2")
		p.land("a")
	})
}

func TestBatchFormation_AWithdrawnInputTakesItsLingerAlong(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second})
		alone := p.submit("a1")
		pass(900 * time.Millisecond)
		alone.cancel()
		alone.wantNotSent(t, context.Canceled)
		p.wantStats(0, 0, 0)
		p.submit("a2")
		pass(time.Second - 1)
		p.wantOut()
		pass(1)
		p.wantOut("a2")
		p.land("a")
		// If an input is taken back, the linger of those that stay does not get longer.
		first := p.submit("b1")
		pass(600 * time.Millisecond)
		p.submit("b2")
		first.cancel()
		pass(400 * time.Millisecond)
		p.wantOut("b2")
		p.land("b")
	})
}

// A batch that is full before its linger ends must not leave a timer behind that cuts the next
// linger short.
func TestBatchFormation_AnEndedLingerDoesNotCutTheNextShort(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second, MaxBatch: 2})
		p.submit("a1")
		pass(700 * time.Millisecond)
		p.submit("a2")
		p.wantOut("a1 a2")
		p.land("a")
		p.submit("a3")
		pass(time.Second - 1)
		p.wantOut()
		pass(1)
		p.wantOut("a3")
		p.land("a")
	})
}

func TestBatchFormation_LingersOfManyLanesEndEachAtItsTime(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Second})
		for _, key := range []string{"a", "b", "c"} {
			p.submit(key + "1")
			pass(100 * time.Millisecond)
		}
		pass(700 * time.Millisecond)
		p.wantOut("a1")
		pass(100*time.Millisecond - 1)
		p.wantOut("a1")
		pass(1)
		p.wantOut("a1", "b1")
		pass(100 * time.Millisecond)
		p.wantOut("a1", "b1", "c1")
		p.landAll()
	})
}

// If one event ends several lingers, the lanes are served in the order in which these began, with
// the lane that ended them last.
func TestFairDispatch_LingersThatEndTogetherKeepTheirOrder(t *testing.T) {
	for name, end := range map[string]func(p *port){
		"bound":       func(p *port) { p.submit("g1*7") },
		"no room":     func(p *port) { p.submit("g1*9") },
		"flush":       func(p *port) { p.submit("g1*1"); flushing(p.Flush) },
		"close":       func(p *port) { p.submit("g1*1"); p.closing() },
		"at one time": func(p *port) { p.submit("g1*1"); pass(time.Hour) },
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{Linger: time.Hour, MaxInFlight: 1, MaxQueuedWeight: 10, Overflow: ferry.Wait})
			p.submit("d1", "b1", "f1", "a1*3", "e1", "c1")
			end(p)
			var keys []string
			for out := p.keysOut(); len(out) > 0; out = p.keysOut() {
				keys = append(keys, out...)
				p.landAllOnce()
			}
			if got := strings.Join(keys, ""); got != "dbfaecg" && !(name == "no room" && got == "dbfaec") {
				t.Errorf("order: got %q, want dbfaec and then g", got)
			}
			pass(time.Hour) // The one that waited for room lingers by itself.
			p.landAll()
		})
	}
}

// The first input is held up on its way to the queue, here by the weighing of the second.
func TestBatchFormation_TheLingerBeginsInTheQueue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		weighSlowly := func(seconds int) int {
			time.Sleep(time.Duration(seconds) * time.Second)
			return 1
		}
		f := openKeyless(t, ferry.Config{Linger: time.Second}, r.call).WithWeight(weighSlowly)

		go f.SubmitAll(t.Context(), []int{0, 2})
		time.Sleep(2500 * time.Millisecond)
		assert.NoError(t, assert.Err(f.Submit(t.Context(), 0)))

		wantCalls(t, &r, []int{0, 2, 0})
	})
}
