package projected

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestATicketThatIsNotReleasedIsOverWhenItExpires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		held := &ticket{done: make(chan struct{}), expires: time.Now().Add(time.Second)}
		assert.Equal(t, held.isOver(), false)

		time.Sleep(time.Second)
		assert.Equal(t, held.isOver(), true)
	})
}
