package servicesim

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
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
	contexts := k.viewContexts(r)
	once, err := k.viewOf(contexts, k.Entries(Outcome{r}))
	if err != nil {
		r.fail(idle, "a new view failed: %v", err)
		return
	}
	// If these two agree, the contents show neither IDs nor times, and must not change when those are unique.
	near, _ := k.viewOf(contexts, k.distinct(r, 0))
	if far, _ := k.viewOf(contexts, k.distinct(r, 400)); reflect.DeepEqual(near, far) && !reflect.DeepEqual(near, once) {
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
		_ = model.handle(contexts[len(contexts)-1], e) // Its checkpoint is stale, so an error would not matter.
		if got := model.contents(); !reflect.DeepEqual(got, once) {
			r.fail(idempotent, "a late duplicate of %s #%d changed the view from %+v to %+v", e.Key, e.Offset, once, got)
			return
		}
	}
}

// viewContexts returns contexts in which goferry.ServiceOf has the states that a view would read. In the nth, each key
// has the final state of its nth life, or else of its last. A view has read that state before the key was removed.
func (k *Kit[S, C, E]) viewContexts(r *run) (contexts []context.Context) {
	lives, most := map[string][][]record{}, 0
	for _, life := range r.logs(k.name()) {
		key := life[0].Key
		lives[key] = append(lives[key], life)
		most = max(most, len(lives[key]))
	}

	for n := range most {
		chosen := map[string][]record{}
		for key, all := range lives {
			chosen[key] = all[min(n, len(all)-1)]
		}
		contexts = append(contexts, k.viewContext(chosen))
	}
	return contexts
}

// finalState returns the state at the end of life.
func (k *Kit[S, C, E]) finalState(life []record) (state S) {
	for _, rec := range life {
		state = must(k.apply(state, rec))
	}
	return state
}

// viewContext returns a context in which goferry.ServiceOf has the given log for each key.
func (k *Kit[S, C, E]) viewContext(logs map[string][]record) context.Context {
	ctx, db := context.Background(), goferry.Memory()
	store := service.OpenStorage(db, k.name()).Store

	for key, life := range logs {
		var log envelope.Log
		head := envelope.Head{Version: k.version(), State: encode(k.finalState(life))}
		for _, rec := range life {
			log = log.Append(fmt.Sprint(rec.Offset), rec.Entry, head) // An ID may repeat after it was forgotten.
		}
		must(store.Commit(ctx, key, envelope.Log{}, log))
	}

	d := k.definition
	d.Views, d.Messages, d.Instrument = nil, nil, nil
	d.Retention, d.Finished = goferry.Retention{}, nil
	reader := must(goferry.Open(ctx, db, d))
	must(0, reader.Close(ctx)) // Reads need no background work.
	return service.WithOwner(ctx, reader)
}

// viewOf returns the contents of a new model that gets each entry once.
func (k *Kit[S, C, E]) viewOf(contexts []context.Context, entries []goferry.Entry[E]) (any, error) {
	handle, contents := k.View()
	lives := map[string]int{}
	for _, entry := range entries {
		if entry.Offset == 0 {
			lives[entry.Key]++
		}
		if err := handle(contexts[lives[entry.Key]-1], entry); err != nil {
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
