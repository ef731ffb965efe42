package lazy_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/base/lazy"
)

// A context ends like that of the standard library, whenever Done is first called.
func TestEnds(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		end  func(c *lazy.Context, cancelParent func())
		want error
	}{
		"cancelled": {func(c *lazy.Context, _ func()) { c.Cancel() }, context.Canceled},
		"parent":    {func(_ *lazy.Context, cancel func()) { cancel() }, context.Canceled},
		"deadline":  {func(*lazy.Context, func()) { time.Sleep(time.Second) }, context.DeadlineExceeded},
	} {
		for _, early := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				parent, cancelParent := context.WithCancel(t.Context())
				defer cancelParent()
				c := lazy.WithDeadline(parent, time.Now().Add(time.Second))
				if early && c.Done() == nil || c.Err() != nil {
					t.Errorf("%s: it has ended at once", name)
				}
				tt.end(c, cancelParent)
				synctest.Wait()
				first := c.Err()
				time.Sleep(time.Hour)
				child, cancel := context.WithCancel(c)
				defer cancel()
				<-child.Done()
				if c.Cancel(); !errors.Is(first, tt.want) || !errors.Is(c.Err(), tt.want) || !errors.Is(child.Err(), tt.want) {
					t.Errorf("%s: got %v, then %v, and %v in a child", name, first, c.Err(), child.Err())
				}
			})
		}
	}
}
