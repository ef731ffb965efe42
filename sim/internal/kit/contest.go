package kit

import (
	"sync"
	"sync/atomic"
)

// A contest lets several writes of one record start at the same moment, on many keys. The other parts create few records, and
// use one handle, whose own lock can hide that the store compares and writes in two steps.
//
// As in a program, each goroutine reads a record of its own, through the handle that it writes with.

// maxContests is the most keys of one kind of contest.
const maxContests = 50

// contests lets writers race to create a record, and then to replace it.
func (c crowd) contests(twoHandles bool) *Violation {
	handles := []*Store{c.store}
	if twoHandles {
		handles = append(handles, c.store.Second())
	}

	return c.often(maxContests, func(c crowd) *Violation {
		defer c.store.Resume(Direct, never, c.ctx, c.key) // Only keeps later listings short.

		for round, verb := range []string{"create", "replace"} {
			if landed := c.contest(handles, round*writers); landed > 1 {
				return c.tooManyLanded(len(handles), verb, landed)
			}
		}
		return nil
	})
}

// contest returns how many writers have committed on the same record. Their inputs begin with first. Other parts of the test
// check errors.
func (c crowd) contest(handles []*Store, first int) int {
	var landed atomic.Int64
	var reading sync.WaitGroup
	reading.Add(writers)

	together(writers, func(w int) {
		handle, n := handles[w%len(handles)], first+w
		hasRead := sync.OnceFunc(reading.Done)
		defer hasRead() // Also after a panic, or the others would wait for ever.

		read, err := handle.ReadFor(c.ctx, c.key, []int{n})
		if err != nil {
			return
		}
		next, _ := handle.Step(read, c.key, n)

		hasRead()
		reading.Wait()
		if _, err := handle.Write(c.ctx, c.key, read, next); err == nil {
			landed.Add(1)
		}
	})
	return int(landed.Load())
}

func (c crowd) tooManyLanded(handles int, verb string, landed int) *Violation {
	v := broke(StaleCommit, "of %d calls of %s that were to %s the same record at once, %d succeeded", writers, c.store.commitName(), verb, landed)
	if handles > 1 {
		v.Text += ". They used two handles, so a lock in the handle does not suffice. If only one process may use the store, leave Kit.SecondHandle nil"
	}
	return v
}

// contestsWithAProjection lets a commit on one handle race with a projection on another.
func (c crowd) contestsWithAProjection() *Violation {
	second := c
	c.store, second.store = c.store.lookingUp(2), c.store.Second()

	return c.often(maxContests, func(c crowd) *Violation {
		read, v := c.commitAndRead(0)
		if v != nil {
			return v
		}
		next, _ := c.store.Step(read, c.key, 1)

		toProject, err := second.store.ReadFor(c.ctx, c.key, []int{0})
		if err != nil || !c.store.Pending(toProject) {
			return nil // Other parts of the test check errors.
		}
		project := second.on(c.key).lastWriteOf(toProject)

		together(2, func(i int) {
			if i == 0 {
				_, err = c.store.Write(c.ctx, c.key, read, next)
			} else {
				project(c.ctx)
			}
		})
		if err != nil { // The projection may have changed the fence.
			c.store.Resume(Direct, never, c.ctx, c.key) // Only keeps later listings short.
			return nil
		}

		if v = c.completeAfter((*session).resume, 2); v != nil {
			v.Text = "after a commit had raced with a projection on another handle, " + v.Text
		}
		return v
	})
}
