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
	// skewMargin allows for the difference between the clocks of a sender and a destination. The ID of a delivery is
	// never forgotten at a lower age.
	skewMargin = time.Hour
	// measurementInterval is the least time between two measurements of a horizon. It outlasts the leases of the
	// deliveries that were running during the first.
	measurementInterval = 2 * relay.LeaseTime
)

// HurryKey is the context key with which a test or a benchmark on a real clock passes [Worker].Hurry to Open.
type HurryKey struct{}

// horizon says which deliveries of one sender can no longer be repeated. A sender is a service with routes to this
// one, or this service as the sender of its own messages.
//
// Each measurement yields a bound, which lies skewMargin before the sender's oldest undelivered entry. A delivery cannot
// be repeated if it was applied before the last three bounds. See formal/Horizon.tla for why it takes three.
type horizon struct {
	Bounds   [3]int64  `json:"bounds"`          // in Unix microseconds, the oldest measurement first
	Measured time.Time `json:"measured"`        // when the last measurement ended
	Stuck    string    `json:"stuck,omitempty"` // describes the delivery that holds expired IDs, if any
}

// finalBefore returns the time before which an applied delivery cannot be repeated.
func (h horizon) finalBefore() int64 { return slices.Min(h.Bounds[:]) }

// horizons has a horizon for each sender that a pass has met, under the name that [envelope.SenderOf] returns: the
// sending service, or "" for messages. Visits read the map without a lock, so it is replaced and never modified.
type horizons map[string]horizon

// with returns a copy of all in which sender has the horizon h.
func (all horizons) with(sender string, h horizon) horizons {
	next := horizons{}
	maps.Copy(next, all)
	next[sender] = h
	return next
}

// mayForget reports whether an ID that was stored at the time storedAt may be forgotten. If the ID names a sender
// without a horizon, it also adds that sender, for the next pass to measure.
func (w *Worker) mayForget(p *progress, id string, storedAt int64) bool {
	if sender, isDelivery := envelope.SenderOf(id); isDelivery {
		h, known := p.Horizons[sender]
		if !known && w.IDs > 0 {
			w.updateProgress(func(stored *progress) { stored.Horizons = stored.Horizons.with(sender, horizon{}) })
		}
		return storedAt < min(p.Cutoffs.IDs, h.finalBefore())
	}

	// Of the other IDs that goferry generates, every kind is kept that is not known to be safe to forget.
	kind, generated := strings.CutPrefix(id, "goferry:")
	safeKind := !generated || strings.HasPrefix(kind, "state:") || strings.HasPrefix(kind, "deleted:")
	return safeKind && storedAt < p.Cutoffs.IDs
}

// advanceHorizons measures the horizons that are due, and lowers the cutoff for keys to what all horizons allow. It
// updates both p and the worker's progress.
func (w *Worker) advanceHorizons(ctx context.Context, c clock, p *progress) {
	if w.Remove != nil {
		w.addSenders(ctx, p)
	}

	hurry := time.Duration(max(1, w.Hurry))
	interval := measurementInterval / hurry
	margin := skewMargin / hurry
	forgetsIDs := w.IDs > 0

	for sender, h := range p.Horizons {
		senderName := cmp.Or(sender, w.Name)
		if forgetsIDs && c.now().Sub(h.Measured).Abs() >= interval {
			oldest := pendingEntry{since: c.safeNow(*p).UnixMicro()}
			if err := w.findOldestPending(ctx, sender, &oldest); err != nil {
				w.recordFailure(senderName, err)
			} else {
				h = h.afterMeasuring(oldest, margin, c, p.Cutoffs)
			}
			p.Horizons = p.Horizons.with(sender, h)
		}

		p.Cutoffs.Keys = min(p.Cutoffs.Keys, w.keyCutoffFor(h, margin))
		if forgetsIDs && h.Stuck != "" {
			w.recordFailure(senderName, errors.New(h.Stuck))
		}
	}

	w.updateProgress(func(stored *progress) {
		stored.Horizons = p.Horizons
		stored.Earliest = stored.Earliest.earlier(p.Cutoffs)
	})
}

// addSenders gives a horizon to each service that may deliver to a key, even if no ID has named it yet. If these
// services cannot be listed, the pass removes no key.
func (w *Worker) addSenders(ctx context.Context, p *progress) {
	senders, err := call(ctx, w, w.Senders)
	if err != nil {
		w.recordFailure(w.Name, err)
		p.Cutoffs.Keys = 0
	}

	for _, sender := range senders {
		if _, known := p.Horizons[sender]; !known {
			p.Horizons = p.Horizons.with(sender, horizon{})
		}
	}
}

// afterMeasuring returns the horizon that follows h, after a measurement that has found oldest.
func (h horizon) afterMeasuring(oldest pendingEntry, margin time.Duration, c clock, cutoffs cutoffs) horizon {
	bound := oldest.since - margin.Microseconds()
	next := horizon{Bounds: [3]int64{h.Bounds[1], h.Bounds[2], bound}, Measured: c.now()}

	// A delivery is stuck if it has been pending for longer than both the policy's IDs and skewMargin.
	stuckBefore := min(cutoffs.IDs, c.now().Add(-skewMargin).UnixMicro())
	if oldest.since < stuckBefore {
		next.Stuck = fmt.Sprintf("expired IDs are kept, because %q has not delivered an entry of %s",
			oldest.view, failure.Quote(oldest.key))
	}
	return next
}

// keyCutoffFor returns the latest cutoff for keys that the sender with the horizon h allows. The sender must be unable
// to repeat a key's last entry. It must also have delivered all that it sent before the key expired, because that may
// be for the key, however long an outage delays it.
func (w *Worker) keyCutoffFor(h horizon, margin time.Duration) int64 {
	deliveredBefore := h.finalBefore() + margin.Microseconds()
	return max(0, min(h.finalBefore(), deliveredBefore-w.IDs.Microseconds()))
}

// pendingEntry describes an undelivered entry at a checkpoint of a sender.
type pendingEntry struct {
	since     int64 // in Unix microseconds
	view, key string
}

// findOldestPending replaces oldest by the oldest undelivered entry of sender, if that is older. It needs only the
// database, so the sender may run elsewhere, or not at all.
func (w *Worker) findOldestPending(ctx context.Context, sender string, oldest *pendingEntry) error {
	if sender == "" {
		return w.scanView(ctx, w.Name, envelope.MessagesView, oldest)
	}

	// A route delivers nothing until it has a checkpoint in every log, so any log names them all.
	log, err := call(ctx, w, func(ctx context.Context) (envelope.Log, error) { return w.AnyLog(ctx, sender) })
	if err != nil {
		return err
	}
	for _, mark := range log.Marks {
		if !strings.HasPrefix(mark.View, envelope.RoutePrefix) {
			continue
		}
		if err := w.scanView(ctx, sender, mark.View, oldest); err != nil {
			return err
		}
	}

	// The buckets of timers come last, because timers move from the routes to them.
	return w.scanView(ctx, envelope.TimersOf(sender), envelope.TimersView, oldest)
}

// scanView replaces oldest by the oldest undelivered entry of one view in a namespace, if that is older.
func (w *Worker) scanView(ctx context.Context, namespace, view string, oldest *pendingEntry) error {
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
	if err != nil {
		return err
	}

	for _, key := range keys {
		var since int64
		if view == envelope.TimersView {
			since = envelope.SlotOf(key).Opens.UnixMicro() // No timer fires before its bucket opens.
		} else {
			since, err = call(ctx, w, func(ctx context.Context) (int64, error) {
				return pendingSince(ctx, store, view, key)
			})
			if err != nil {
				return err
			}
		}

		if since < oldest.since {
			*oldest = pendingEntry{since: since, view: view, key: key}
		}
	}
	return nil
}

// pendingSince returns the time of the entry at view's checkpoint in the log of key, or math.MaxInt64 if the view has
// caught up.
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

	trimmed := errors.New("the log was trimmed meanwhile")
	return 0, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict, Err: trimmed}
}
