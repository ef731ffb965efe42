// Package facts stores what a service must know about its past and about other builds and services. Each
// fact is the state of a log, in the namespace that also has the starts of the service's views. The keys
// and values are part of the stored format: see docs/adr/0117.
package facts

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/envelope"
)

const (
	droppedPrefix = "goferry:dropped:" // and the name of a route's checkpoints
	senderPrefix  = "goferry:sender:"  // and the name of a service
	removesKey    = "goferry:removes"
)

// Drop is the fact that a route was dropped. Its times are Unix microseconds.
type Drop struct {
	At int64 `json:"at"`
	// Resumed is zero until the route returns, and then half an hour before that.
	Resumed int64 `json:"resumed,omitempty"`
}

// Cutoff returns the time before which a route that has returned must ignore entries. It may have
// delivered those from before the drop. The destinations still have the IDs of the ones since Resumed,
// because retention keeps them for longer than twice the skew, and the route's new checkpoints hold them.
func (d Drop) Cutoff() int64 { return min(d.At, d.Resumed) }

// skew is how far the clocks of two processes may differ.
const skew = 30 * time.Minute

// NoteDrop records that the checkpoints of a route are about to be deleted.
func NoteDrop(ctx context.Context, store envelope.Store, view string) error {
	_, err := update(ctx, store, droppedPrefix+view, func(Drop) Drop { return Drop{At: time.Now().UnixMicro()} })
	return err
}

// WasDropped reports whether the route has ever been dropped.
func WasDropped(ctx context.Context, store envelope.Store, view string) (bool, error) {
	drop, _, err := read[Drop](ctx, store, droppedPrefix+view)
	return drop.At != 0, err
}

// Resume returns the last drop of a route that is registered, or the zero value if there was none.
// The first call after a drop sets Resumed.
func Resume(ctx context.Context, store envelope.Store, view string) (Drop, error) {
	return update(ctx, store, droppedPrefix+view, func(drop Drop) Drop {
		if drop.At != 0 && drop.Resumed == 0 {
			drop.Resumed = time.Now().Add(-skew).UnixMicro()
		}
		return drop
	})
}

// NoteSender records that service may deliver commands or replies to the service of store.
func NoteSender(ctx context.Context, store envelope.Store, service string) error {
	return set(ctx, store, senderPrefix+service)
}

// Senders returns the services that [NoteSender] has recorded, given the keys of the namespace.
func Senders(keys iter.Seq2[string, error]) (services []string, _ error) {
	for key, err := range keys {
		if err != nil {
			return nil, err
		}
		if service, ok := strings.CutPrefix(key, senderPrefix); ok {
			services = append(services, service)
		}
	}
	return services, nil
}

// NoteRemovals records that a build removes finished keys.
func NoteRemovals(ctx context.Context, store envelope.Store) error {
	return set(ctx, store, removesKey)
}

// Removes reports whether any build may have removed a key.
func Removes(ctx context.Context, store envelope.Store) (bool, error) {
	removes, _, err := read[bool](ctx, store, removesKey)
	return removes, err
}

func set(ctx context.Context, store envelope.Store, key string) error {
	_, err := update(ctx, store, key, func(bool) bool { return true })
	return err
}

// read returns the zero value for a fact that is not stored.
func read[T any](ctx context.Context, store envelope.Store, key string) (value T, log envelope.Log, err error) {
	log, err = store.Read(ctx, key)
	if err == nil && log.Len > 0 {
		err = json.Unmarshal([]byte(log.State.State), &value)
	}
	return value, log, err
}

// update stores the result of change, unless that is the stored value. The caller retries a conflict.
func update[T comparable](ctx context.Context, store envelope.Store, key string, change func(T) T) (T, error) {
	old, log, err := read[T](ctx, store, key)
	if err != nil {
		return old, err
	}

	next := change(old)
	if next == old {
		return old, nil
	}

	state, err := json.Marshal(next)
	if err != nil {
		return old, err
	}
	entry := &envelope.Entry{Time: time.Now().UnixMicro()}
	_, err = store.Commit(ctx, key, log, log.Append(fmt.Sprint(log.Len), entry, envelope.Head{State: envelope.JSON(state)}))
	return next, err
}
