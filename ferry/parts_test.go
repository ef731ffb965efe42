package ferry_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// What the parts of a split batch leave behind in their lane and in the ferry.

func split(culprit int) func() ([]string, error) {
	return func() ([]string, error) { return nil, &divisible{culprit} }
}

func TestPoisonIsolation_PartsAroundTheCulprit(t *testing.T) {
	for name, tt := range map[string]struct {
		culprit int
		want    []string
	}{
		"unknown":  {-1, []string{"a1 a2", "a3 a4"}},
		"first":    {0, []string{"a1", "a2 a3 a4"}},
		"second":   {1, []string{"a1", "a2", "a3 a4"}},
		"last":     {3, []string{"a1 a2 a3", "a4"}},
		"past all": {4, []string{"a1 a2", "a3 a4"}},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{})
			p.submit("a0", "a1", "a2", "a3", "a4")
			p.land("a")
			p.finish("a", split(tt.culprit))
			p.landAll()
			p.wantLog(append([]string{"a0", "a1 a2 a3 a4"}, tt.want...)...)
		})
	}
}

// A flush attached to an input whose caller has left waits for what was before that input.
func TestPoisonIsolation_AFlushAndCallersWhoHaveLeft(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{})
		p.submit("a0")
		one, two := p.submit("a1"), p.submit("a2")
		p.submit("a3")
		last := p.submit("a4")
		fl := flushing(p.Flush)
		p.land("a")
		last.cancel()
		p.finish("a", split(-1))
		p.wantOut("a1 a2")
		p.land("a")
		fl.want(t, false, nil)
		p.wantOut("a3")
		p.land("a")
		fl.want(t, true, nil)
		one.wantAnswer(t)
		two.wantAnswer(t)

		p.submit("b0")
		one, two = p.submit("b1"), p.submit("b2")
		p.land("b")
		fl = flushing(p.Flush)
		one.cancel()
		two.cancel()
		p.finish("b", split(-1))
		fl.want(t, true, nil) // Nothing is left to wait for.
	})
}

// After a split the lane lingers as before, until its batch is full or the ferry is.
func TestPoisonIsolation_LingersAfterASplit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Hour, MaxWeight: 10})
		p.submit("a1*5", "a2*5")
		flushing(p.Flush)
		p.finish("a", split(-1))
		p.landAll()
		p.wantLog("a1*5 a2*5", "a1*5", "a2*5")
		p.submit("a3*5")
		p.wantOut()
		p.submit("a4*5")
		p.wantOut("a3*5 a4*5")
		p.landAll()
	})
}

// The lane counts what it holds while parts come and go: another input is queued all the time.
func TestPoisonIsolation_ALaneBehindASplitStillLingers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{Linger: time.Hour, MaxWeight: 10})
		p.submit("a1*5", "a2*5")
		flushing(p.Flush)
		p.submit("a3*5")
		p.finish("a", split(-1))
		p.wantOut("a1*5")
		p.land("a")
		p.wantOut("a2*5")
		p.land("a")
		p.wantOut()
		p.submit("a4*5")
		p.wantOut("a3*5 a4*5") // It is full.
		p.submit("a5*5")
		p.land("a")
		p.wantOut()
		flushing(p.Flush)
		p.wantOut("a5*5")
		p.land("a")
	})
}

func TestPoisonIsolation_PartsTakeRoom(t *testing.T) {
	for name, tt := range map[string]struct {
		room int
		out  []string
	}{
		"full":     {4, []string{"a1 a2", "b1"}},
		"not full": {5, []string{"a1 a2"}},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{Linger: time.Hour, MaxBatch: 3, MaxQueued: tt.room, MaxQueuedPerKey: tt.room})
			p.submit("a1", "a2", "a3")
			p.submit("b1")
			p.wantOut("a1 a2 a3")
			p.finish("a", split(-1))
			p.wantOut(tt.out...)
			pass(time.Hour)
			p.landAll()
		})
	}
}
