package retention

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
)

const (
	// Late is the age from which a message may have been applied and forgotten, with a margin for clocks.
	// It also outlasts a delivery by a release that does not check for that.
	Late = 10 * time.Minute
	// skew allows for the clocks of a sender and a receiver. It is the least age of a forgotten message.
	skew = time.Hour
)

// horizon says which messages their senders' checkpoints have passed: those that were applied before
// a time, in Unix microseconds. Next becomes Safe once it has been true for [Late].
type horizon struct {
	Safe     int64     `json:"safe"`
	Next     int64     `json:"next"`
	Measured time.Time `json:"measured"`
}

func (w *Worker) advanceHorizon(ctx context.Context, h horizon, now, safe time.Time) horizon {
	if w.IDs == 0 || now.Sub(h.Measured).Abs() < Late {
		return h
	}
	oldest := safe.UnixMicro()
	keys, err := call(ctx, w, func(ctx context.Context) (keys []string, _ error) {
		for key, err := range w.Data.Store.Behind(ctx, envelope.MessagesView) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
		return keys, nil
	})
	key := envelope.MessagesView
	for i := 0; i < len(keys) && err == nil; i++ {
		key = keys[i]
		oldest, err = call(ctx, w, func(ctx context.Context) (int64, error) { return w.pendingSince(ctx, key, oldest) })
	}
	if w.note(key, err); err != nil {
		return h
	}
	return horizon{Safe: h.Next, Next: oldest - skew.Microseconds(), Measured: now}
}

// pendingSince returns the time of the entry at the checkpoint of key, if that is before oldest.
func (w *Worker) pendingSince(ctx context.Context, key string, oldest int64) (int64, error) {
	log, err := w.Data.Store.Read(ctx, key)
	mark, _ := log.Mark(envelope.MessagesView)
	if err != nil || mark.Shown >= log.Len {
		return oldest, err
	}
	for row, err := range w.Data.Store.Entries(ctx, key, mark.Shown, mark.Shown+1) {
		if err != nil {
			return 0, err
		}
		return min(oldest, row.Entry.Time), nil
	}
	return 0, &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict, Err: errors.New("the log was trimmed meanwhile")}
}
