package servicesim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

// stateView models the view of examples/service/wallet/recipes/finished.go for a service whose state is S, commands C and
// events E. Each map stands for a table, and the lock for a transaction.
type stateView[S comparable, C, E any] struct {
	mu sync.Mutex

	applied map[string]bool   // by Entry.UID
	life    map[string]string // by key: the UID of the entry that began its current life
	rows    map[rowID]S
}

type rowID struct{ key, life string }

func newStateView[S comparable, C, E any]() *stateView[S, C, E] {
	return &stateView[S, C, E]{applied: map[string]bool{}, life: map[string]string{}, rows: map[rowID]S{}}
}

func (v *stateView[S, C, E]) handle(ctx context.Context, e goferry.Entry[E]) error {
	state, _, err := goferry.ServiceOf[S, C, E](ctx).State(ctx, e.Key)
	if err != nil {
		return err
	}

	v.mu.Lock() // In a database, the rest is one transaction.
	defer v.mu.Unlock()

	if v.applied[e.UID()] {
		return nil
	}
	v.applied[e.UID()] = true

	if e.Deleted {
		maps.DeleteFunc(v.rows, func(id rowID, _ S) bool { return id.key == e.Key })
	}
	if e.Offset == 0 {
		v.life[e.Key] = e.UID()
	}

	var zero S
	if id := (rowID{e.Key, v.life[e.Key]}); state == zero {
		delete(v.rows, id)
	} else {
		v.rows[id] = state
	}
	return nil
}

// keptState is a row of that view without its life.
type keptState[S comparable] struct {
	key   string
	state S
}

// withStateView gives k that view. It must keep the last state of every life of a key, until the key is deleted.
func withStateView[S comparable, C, E any](k *Kit[S, C, E]) *Kit[S, C, E] {
	k.Delete = true

	k.View = func() (func(context.Context, goferry.Entry[E]) error, func() any) {
		view := newStateView[S, C, E]()
		return view.handle, func() any {
			got := map[keptState[S]]int{}
			for id, state := range view.rows {
				got[keptState[S]{id.key, state}]++
			}
			return got
		}
	}

	k.WantView = func(o Outcome) any {
		var zero S
		want := map[keptState[S]]int{}
		for _, life := range o.run.logs(k.name()) {
			key := life[0].Key
			if slices.ContainsFunc(life, record.isTombstone) {
				maps.DeleteFunc(want, func(kept keptState[S], _ int) bool { return kept.key == key })
			}
			if state := k.finalState(life); state != zero {
				want[keptState[S]{key, state}]++
			}
		}
		return want
	}
	return k
}

func (v *stateView[S, C, E]) subscription(name string) goferry.View[E] {
	return goferry.Subscription(name, v.handle).Since(time.Unix(0, 0))
}

type orderStates = stateView[purchase, shopCommand, shopEvent]

func (s *shop) stateView(name string) *orderStates {
	view, _ := s.states.LoadOrStore(name, newStateView[purchase, shopCommand, shopEvent]())
	return view.(*orderStates)
}

// checkStateView compares the last build's view with the keys that exist.
func (s *shop) checkStateView(o Outcome) error {
	if s.Procedure != "rename a view" {
		return nil
	}

	view := s.stateView("states2")
	for key, want := range s.orders.States(o) {
		a := address{"orders", key}
		got := view.rows[rowID{key, view.life[key]}]
		if removed := o.run.absentAt(a, int64(len(o.run.log(a)))); !removed && got != want {
			return fmt.Errorf("the view has %+v for %s, whose state is %+v", got, key, want)
		}
	}
	return nil
}

// Law AViewOutlastsItsKeys.
func TestTheViewOfTheManualOutlastsItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		view := newStateView[int, int, int]()
		pay := func(_, cents int) ([]int, error) {
			if cents == 0 {
				return nil, errRefused
			}
			return []int{cents}, nil
		}
		remind := goferry.Route("remind", "orders", func(e goferry.Entry[int]) []goferry.Send[int, int] {
			if e.ID != "first" {
				return nil
			}
			return []goferry.Send[int, int]{{To: e.Key, At: e.Time.Add(24 * time.Hour)}}
		})

		d := goferry.Define("orders", pay, func(paid, cents int) int { return paid + cents })
		d.Views = []goferry.View[int]{view.subscription("revenue"), remind}
		d.Retention = goferry.Retention{Entries: time.Hour, IDs: time.Hour}
		d.Finished = func(paid int) bool { return paid > 0 }

		db := goferry.Memory()
		orders := must(goferry.Open(t.Context(), db, d))
		wantAfterTwoDays := func(revenue int) {
			t.Helper()
			for range 16 {
				assert.Must(t, orders.Close(t.Context()))
				time.Sleep(3 * time.Hour)
				orders = must(goferry.Open(t.Context(), db, d))
				time.Sleep(roundTime)
			}

			assert.Equal(t, len(must(orders.ListKeys(t.Context(), "", "", 1))), 0)
			total := 0
			for _, paid := range view.rows {
				total += paid
			}
			assert.Equal(t, total, revenue)
		}

		must(orders.Submit(t.Context(), "order", "first", 1000))
		first := view.currentLife("order")
		wantAfterTwoDays(1000)
		assert.Equal(t, view.currentLife("order") != first, true) // The reminder has found no key.

		must(orders.Submit(t.Context(), "order", "second", 500))
		wantAfterTwoDays(1500)

		assert.Must(t, orders.Delete(t.Context(), "order"))
		wantAfterTwoDays(0)
		assert.Must(t, orders.Close(t.Context()))
	})
}

// currentLife returns the life of key, once the running deliveries have ended.
func (v *stateView[S, C, E]) currentLife(key string) string {
	synctest.Wait()

	v.mu.Lock()
	defer v.mu.Unlock()
	return v.life[key]
}
