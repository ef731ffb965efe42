package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

const (
	// skew allows for the clocks of a sender and a destination. It is the least age of a forgotten delivery.
	skew = time.Hour
	// pause separates two measurements. It outlasts the leases of the deliveries that were running.
	pause = 2 * relay.LeaseTime
)

// HurryKey is the context key with which a test or a benchmark on a real clock passes [Worker].Hurry to Open.
type HurryKey struct{}

// horizon says which deliveries of one sender can no longer be repeated: those that were applied
// before all of Bounds, in Unix microseconds. See formal/Horizon.tla for why it takes three.
type horizon struct {
	Bounds   [3]int64  `json:"bounds"` // of the last measurements
	Measured time.Time `json:"measured"`
	Stuck    string    `json:"stuck,omitempty"` // the delivery that holds expired IDs, if any
}

func (h horizon) safe() int64 { return slices.Min(h.Bounds[:]) }

// horizons has a horizon for each [envelope.SenderOf] that a pass has met. It is replaced, never modified.
type horizons map[string]horizon

func (all horizons) with(sender string, h horizon) horizons {
	next := horizons{}
	maps.Copy(next, all)
	next[sender] = h
	return next
}

// forgets reports whether an ID that was stored at this time has expired. Of those that goferry
// generates, it keeps every kind that it does not know to be safe.
func (w *Worker) forgets(p *progress, id string, at int64) bool {
	if sender, delivered := envelope.SenderOf(id); delivered {
		h, known := p.Horizons[sender]
		if !known && w.IDs > 0 {
			w.update(func(stored *progress) { stored.Horizons = stored.Horizons.with(sender, horizon{}) })
		}
		return at < min(p.Cutoffs.IDs, h.safe())
	}
	kind, generated := strings.CutPrefix(id, "goferry:")
	return at < p.Cutoffs.IDs && (!generated || strings.HasPrefix(kind, "state:") || strings.HasPrefix(kind, "deleted:"))
}

// addSenders gives a horizon to each service that may deliver to a key, even if no ID has named it yet.
// Without that list, the pass removes no key.
func (w *Worker) addSenders(ctx context.Context, p *progress) {
	senders, err := call(ctx, w, w.Senders)
	if err != nil {
		w.note(w.Name, err)
		p.Cutoffs.Keys = 0
	}

	for _, sender := range senders {
		if _, known := p.Horizons[sender]; !known {
			p.Horizons = p.Horizons.with(sender, horizon{})
		}
	}
}

// keysBefore returns the time before which a last entry lets its key be removed, as far as the sender of h
// is concerned. The sender must be unable to repeat that entry. It must also have delivered all that it sent
// before the key expired, because that may be for the key, however long an outage delays it.
func (w *Worker) keysBefore(h horizon, margin time.Duration) int64 {
	deliveredBefore := h.safe() + margin.Microseconds()
	return max(0, min(h.safe(), deliveredBefore-w.IDs.Microseconds()))
}

// advanceHorizons measures those that are due, and lowers the cutoff of keys to what they allow.
func (w *Worker) advanceHorizons(ctx context.Context, c clock, p *progress) {
	if w.Remove != nil {
		w.addSenders(ctx, p)
	}

	hurry := time.Duration(max(1, w.Hurry))
	for sender, h := range p.Horizons {
		if w.IDs > 0 && c.now().Sub(h.Measured).Abs() >= pause/hurry {
			first := pending{since: c.safe(*p).UnixMicro()}
			err := w.measure(ctx, sender, &first)
			if w.note(cmp.Or(sender, w.Name), err); err == nil {
				h = horizon{Bounds: [3]int64{h.Bounds[1], h.Bounds[2], first.since - (skew / hurry).Microseconds()}, Measured: c.now()}
			}
			if err == nil && first.since < min(p.Cutoffs.IDs, c.now().Add(-skew).UnixMicro()) {
				h.Stuck = fmt.Sprintf("expired IDs are kept, because %q has not delivered an entry of %s", first.view, failure.Quote(first.key))
			}
			p.Horizons = p.Horizons.with(sender, h)
		}
		p.Cutoffs.Keys = min(p.Cutoffs.Keys, w.keysBefore(h, skew/hurry))
		if h.Stuck != "" && w.IDs > 0 {
			w.note(cmp.Or(sender, w.Name), errors.New(h.Stuck))
		}
	}
	w.update(func(stored *progress) {
		stored.Horizons, stored.Earliest = p.Horizons, stored.Earliest.earlier(p.Cutoffs)
	})
}

// pending is the oldest entry at any checkpoint of a sender.
type pending struct {
	since     int64
	view, key string
}

// measure lowers first to the pending deliveries of sender. It needs only the database, so the sender
// may run elsewhere, or not at all. Slots come last, because timers move from the routes to them.
func (w *Worker) measure(ctx context.Context, sender string, first *pending) error {
	if sender == "" {
		return w.scan(ctx, w.Name, envelope.MessagesView, first)
	}
	// A route delivers nothing until it has a checkpoint in every log, so any log names them all.
	log, err := call(ctx, w, func(ctx context.Context) (envelope.Log, error) { return w.AnyLog(ctx, sender) })
	for _, mark := range log.Marks {
		if err == nil && strings.HasPrefix(mark.View, envelope.RoutePrefix) {
			err = w.scan(ctx, sender, mark.View, first)
		}
	}
	if err != nil {
		return err
	}
	return w.scan(ctx, envelope.TimersOf(sender), envelope.TimersView, first)
}

func (w *Worker) scan(ctx context.Context, namespace, view string, first *pending) error {
	var store envelope.Store
	keys, err := call(ctx, w, func(ctx context.Context) (keys []string, _ error) {
		store = w.Open(namespace)
		for key, err := range store.Behind(ctx, view) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
		return keys, nil
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		since := envelope.SlotOf(keys[i]).Opens.UnixMicro() // No timer fires before its slot opens.
		if view != envelope.TimersView {
			since, err = call(ctx, w, func(ctx context.Context) (int64, error) { return pendingSince(ctx, store, view, keys[i]) })
		}
		if since < first.since {
			*first = pending{since, view, keys[i]}
		}
	}
	return err
}

// pendingSince returns the time of the entry at a checkpoint, or the end of time if there is none.
func pendingSince(ctx context.Context, store envelope.Store, view, key string) (int64, error) {
	log, err := envelope.ReadMarks(ctx, store, key)
	mark, _ := log.Mark(view)
	if err != nil || mark.Shown >= log.Len {
		return math.MaxInt64, err
	}
	for row, err := range store.Entries(ctx, key, mark.Shown, mark.Shown+1) {
		if err != nil {
			return 0, err
		}
		return row.Entry.Time, nil
	}
	return 0, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict, Err: errors.New("the log was trimmed meanwhile")}
}
