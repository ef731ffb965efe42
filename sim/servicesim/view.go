package servicesim

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/goferry/goferry"
)

// readModel is the result of Kit.View, which all processes share.
type readModel[E any] struct {
	handle   func(context.Context, goferry.Entry[E]) error
	contents func() any
}

func (k *Kit[S, C, E]) addModel(r *run) {
	if k.View != nil {
		handle, contents := k.View()
		r.models[k.name()] = readModel[E]{handle, contents}
	}
}

// checkView compares the model that the history has filled with new ones.
func (k *Kit[S, C, E]) checkView(r *run) {
	once, err := k.viewOf(k.Entries(Outcome{r}))
	if err != nil {
		r.fail(idle, "a new view failed: %v", err)
		return
	}
	// If these two agree, the contents show neither IDs nor times, and must not change when those are unique.
	near, _ := k.viewOf(k.distinct(r, 0))
	if far, _ := k.viewOf(k.distinct(r, 400)); reflect.DeepEqual(near, far) && !reflect.DeepEqual(near, once) {
		r.fail(told, "the view has %+v, but %+v if no two entries have the same ID or Time", once, near)
	}
	if k.WantView != nil {
		if want := k.WantView(Outcome{r}); !reflect.DeepEqual(once, want) {
			r.fail(expected, "the view has %+v, but WantView returns %+v", once, want)
		}
	}
	model := r.models[k.name()].(readModel[E])
	if got := model.contents(); !reflect.DeepEqual(got, once) {
		r.fail(idempotent, "the view has %+v, but %+v if it gets each entry once", got, once)
	}
	for _, e := range slices.Backward(k.Entries(Outcome{r})) { // A frozen process may do this after a takeover.
		_ = model.handle(context.Background(), e) // Its checkpoint is stale, so an error would not matter.
		if got := model.contents(); !reflect.DeepEqual(got, once) {
			r.fail(idempotent, "a late duplicate of %s #%d changed the view from %+v to %+v", e.Key, e.Offset, once, got)
			return
		}
	}
}

// viewOf returns the contents of a new model that gets each entry once.
func (k *Kit[S, C, E]) viewOf(entries []goferry.Entry[E]) (any, error) {
	handle, contents := k.View()
	for _, entry := range entries {
		if err := handle(context.Background(), entry); err != nil {
			return nil, err
		}
	}
	return contents(), nil
}

// distinct returns the entries with unique IDs and times. It adds days and a nanosecond between any two.
func (k *Kit[S, C, E]) distinct(r *run, days int) []goferry.Entry[E] {
	entries := k.Entries(Outcome{r})
	for i, e := range entries {
		entries[i].ID, entries[i].Time = fmt.Sprint(e.ID, "~", days, ".", i), e.Time.AddDate(0, 0, (i+1)*days).Add(time.Duration(i))
	}
	return entries
}
