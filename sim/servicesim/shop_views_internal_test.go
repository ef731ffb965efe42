package servicesim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/goferry/goferry"
)

// newAddressView is a view of events that follows the manual: it skips duplicates by UID, and clears a
// key's row for a tombstone and when the offsets start again.
func newAddressView() (func(context.Context, shopEntry) error, func() any) {
	var mu sync.Mutex
	addresses, seen := map[string]string{}, map[string]bool{}

	handle := func(_ context.Context, entry shopEntry) error {
		mu.Lock()
		defer mu.Unlock()
		if seen[entry.UID()] {
			return nil
		}
		seen[entry.UID()] = true

		if entry.Deleted || entry.Offset == 0 {
			delete(addresses, entry.Key)
		}
		for _, event := range entry.Events {
			if e, ok := event.(placed); ok {
				addresses[entry.Key] = e.Order.Address
			}
		}
		return nil
	}
	return handle, func() any { return addresses }
}

func (s *shop) wantAddresses(o Outcome) any {
	addresses := map[string]string{}
	for key, order := range s.orders.States(o) {
		if order.Address != "" {
			addresses[key] = order.Address
		}
	}
	return addresses
}

// stateRow is a row of the view that docs/retention.md builds from the states.
type stateRow[S any] struct {
	State S
	Next  int64
	Time  time.Time // of the entry for which State was read
}

// replaces reports whether row is newer than old. Offsets start again when a removed key is used again,
// so they decide only between times that the clocks cannot tell apart.
func (row stateRow[S]) replaces(old stateRow[S]) bool {
	if apart := row.Time.Sub(old.Time); apart.Abs() > 30*time.Minute {
		return apart > 0
	}
	return row.Next > old.Next
}

// stateView is that view of a service with state S, commands C and events E.
type stateView[S, C, E any] struct {
	mu   sync.Mutex
	rows map[string]stateRow[S]
}

func (v *stateView[S, C, E]) handle(ctx context.Context, e goferry.Entry[E]) error {
	state, next, err := goferry.ServiceOf[S, C, E](ctx).State(ctx, e.Key)
	if err != nil {
		return err
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	if row := (stateRow[S]{state, next, e.Time}); row.replaces(v.rows[e.Key]) {
		v.rows[e.Key] = row
	}
	return nil
}

func (v *stateView[S, C, E]) subscription(name string) goferry.View[E] {
	return goferry.Subscription(name, v.handle).Since(time.Unix(0, 0))
}

type orderStates = stateView[purchase, shopCommand, shopEvent]

func (s *shop) stateView(name string) *orderStates {
	view, _ := s.states.LoadOrStore(name, &orderStates{rows: map[string]stateRow[purchase]{}})
	return view.(*orderStates)
}

// checkStateView compares the last build's view with the keys that exist.
func (s *shop) checkStateView(o Outcome) error {
	// The manual states in bold that this view needs IDs of more than an hour if keys are removed.
	if s.Procedure != "rename a view" || s.OrdersFinish != "" && s.IDs <= time.Hour {
		return nil
	}

	rows := s.stateView("states2").rows
	for key, want := range s.orders.States(o) {
		a := address{"orders", key}
		if removed := o.run.absentAt(a, int64(len(o.run.log(a)))); !removed && rows[key].State != want {
			return fmt.Errorf("the view has %+v for %s, whose state is %+v", rows[key], key, want)
		}
	}
	return nil
}
