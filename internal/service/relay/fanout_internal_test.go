package relay

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

func TestTwoDestinationsAreServedAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", hangs)
		p.commit("k", "ab")

		go p.sweep("k")
		p.wantTried("a0 b1")
	})
}

func TestSendersWithTwoDestinationsShareTheSlotsForFanOuts(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		p.setFault("a", hangs)
		p.setFault("b", hangs)
		for key := range maxFanOut {
			p.commit(fmt.Sprint(key), "ab")
			go p.sweep(fmt.Sprint(key))
		}

		synctest.Wait()
		assert.Equal(t, len(strings.Fields(p.tried.take())), maxFanOut)
	})
}

func TestAFanOutToHangingDestinationsLeavesSlotsForOtherSenders(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := startPost(t)
		entry := &envelope.Entry{}
		for i := range maxSending + maxSlow {
			entry.Messages = append(entry.Messages, envelope.Message{To: fmt.Sprint(i)})
			p.setFault(fmt.Sprint(i), hangs)
		}
		p.commitEntries("fan", entry)

		go p.sweep("fan")
		pass(10 * time.Second) // This is long enough for all the sends that may become slow to do so.
		assert.Equal(t, len(strings.Fields(p.tried.take())), maxFanOut+maxSlow)

		p.commit("single", "a")
		go p.sweep("single")
		p.wantTried("a0")
	})
}
