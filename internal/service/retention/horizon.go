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
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

const (
	// skewMargin allows for the difference between the clocks of a sender and a destination. The ID of a message, routed
	// command or timer is never forgotten before it is this old.
	skewMargin = time.Hour
	// measurementInterval is the least time between two measurements of a [horizon]. It is longer than relay.LeaseTime,
	// so every delivery that was running during one measurement has lost its lease by the next.
	measurementInterval = 2 * relay.LeaseTime
)

// HurryKey is the context key with which a test or a benchmark on a real clock passes [Worker].Hurry to Open.
type HurryKey struct{}

// horizon says which deliveries of one sender can no longer be repeated. A sender is a service with routes to this
// one, or this service as the sender of its own messages.
//
// A measurement looks up the sender's oldest undelivered entry, and yields a bound: the time of that entry minus
// skewMargin. A delivery cannot be repeated if it was applied before each of the last three bounds. See
// formal/Horizon.tla for why it takes three.
type horizon struct {
	Bounds   [3]int64  `json:"bounds"`          // in Unix microseconds, the oldest measurement first
	Measured time.Time `json:"measured"`        // when the last measurement ended
	Stuck    string    `json:"stuck,omitempty"` // describes the overdue delivery for which expired IDs are kept, if any
}

// finalBefore returns the time before which an applied delivery cannot be repeated.
func (h horizon) finalBefore() int64 { return slices.Min(h.Bounds[:]) }

// horizons has a horizon for each sender that a pass has met, under the name that [envelope.SenderOf] returns: the
// sending service, or "" for messages. Visits read the map without a lock, so it is replaced and never modified.
type horizons map[string]horizon

// with returns a copy of the map in which sender has the horizon h.
func (all horizons) with(sender string, h horizon) horizons {
	next := horizons{}
	maps.Copy(next, all)
	next[sender] = h
	return next
}

// mayForget reports whether an ID that was stored at the time storedAt may be forgotten. If the ID comes from a sender
// that has no [horizon] yet, mayForget also adds an empty horizon to the worker's progress, for the next pass to
// measure.
func (w *Worker) mayForget(p *progress, id string, storedAt int64) bool {
	if sender, isDelivery := envelope.SenderOf(id); isDelivery {
		h, known := p.Horizons[sender]
		if !known && w.IDs > 0 {
			w.updateProgress(func(stored *progress) { stored.Horizons = stored.Horizons.with(sender, horizon{}) })
		}
		return storedAt < min(p.Cutoffs.IDs, h.finalBefore())
	}

	// A caller's ID may be forgotten once it has expired. Of the remaining IDs that goferry generates, only two kinds are
	// known to be safe to forget, and any other kind is kept.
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

	// A delivery is stuck if it has been pending for longer than both Worker.IDs and skewMargin.
	stuckBefore := min(cutoffs.IDs, c.now().Add(-skewMargin).UnixMicro())
	if oldest.since < stuckBefore {
		next.Stuck = fmt.Sprintf("expired IDs are kept, because %q has not delivered an entry of %s",
			oldest.view, failure.Quote(oldest.key))
	}
	return next
}

// keyCutoffFor returns the latest value of cutoffs.Keys that the sender with the horizon h allows. Removing a key has
// two conditions. The sender must be unable to repeat the delivery that made the key's last entry. And the sender must
// have delivered everything that it sent before the key expired, because any of that may be addressed to the key,
// however long an outage delays it.
func (w *Worker) keyCutoffFor(h horizon, margin time.Duration) int64 {
	deliveredBefore := h.finalBefore() + margin.Microseconds()
	return max(0, min(h.finalBefore(), deliveredBefore-w.IDs.Microseconds()))
}

// pendingEntry describes an undelivered entry at a checkpoint of a sender.
type pendingEntry struct {
	since     int64 // in Unix microseconds
	view, key string
}

// findOldestPending finds the oldest undelivered entry of sender, and stores it in *oldest if it is older than the
// entry there. It needs only the database, so the sender may run elsewhere, or not at all.
func (w *Worker) findOldestPending(ctx context.Context, sender string, oldest *pendingEntry) error {
	if sender == "" {
		return w.scanView(ctx, w.Name, envelope.MessagesView, oldest)
	}

	// A route delivers nothing until it has a checkpoint in every log of the sender. So the checkpoints of any one log
	// name all routes that may be delivering.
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

	// A route delivers a timer to a bucket, which is a log where the timer waits until it is due. The buckets are scanned
	// last, so that a timer that moves there between the scans is not missed.
	return w.scanView(ctx, envelope.TimersOf(sender), envelope.TimersView, oldest)
}

// scanView finds the oldest undelivered entry of one view in a namespace, and stores it in *oldest if it is older than
// the entry there.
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
			since = envelope.SlotOf(key).Opens.UnixMicro() // The key names a log of timers, none of which fires earlier.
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
