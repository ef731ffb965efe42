// Package facts stores what a service must know about its past and about other builds and services, but cannot
// see in its definition. There are three kinds of facts:
//
//   - A route was dropped. If it returns, it must not repeat its commands.
//   - Another service delivers to this one. Retention must wait for its deliveries before it removes a key.
//   - Some build removes finished keys. Delete must then write a tombstone even for a key without a log.
//
// Each fact is stored as the state of a log of its own, in the namespace that also has the Since times of the service's
// views. The keys and values are part of the stored format: see docs/dev/formats.md#facts-for-other-builds.
//
// No function retries. A conflict or a transient error of the store is returned to the caller.
package facts

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
)

// These are the keys of the facts.
const (
	droppedPrefix = "goferry:dropped:" // followed by the checkpoint name of a route; the value is a Drop
	senderPrefix  = "goferry:sender:"  // followed by the name of a service; the value is true
	removesKey    = "goferry:removes"  // The value is true.
)

// MaxClockSkew is how far the clocks of two processes may differ.
const MaxClockSkew = 30 * time.Minute

// Drop is the fact that a route was dropped. Its times are Unix microseconds.
type Drop struct {
	// At is the time of the last drop, or zero if there was none.
	At int64 `json:"at"`
	// Resumed is zero until a build with the route is opened again. It is then set to MaxClockSkew before that moment,
	// so that new entries are later than Resumed even if their writer's clock is behind.
	Resumed int64 `json:"resumed,omitempty"`
}

// Cutoff returns the time before which a route that was dropped and added again must ignore entries. The route may have
// delivered the commands of those entries before the drop.
//
// If the route is added again within MaxClockSkew, Resumed is earlier than At, and the commands between those two times
// are delivered again. The destinations recognize them as duplicates, because they still have the IDs. Retention keeps
// an ID for longer than twice the clock skew, which lasts until the route is back. From then on, the route's new
// checkpoints keep retention from forgetting the ID.
func (d Drop) Cutoff() int64 {
	return min(d.At, d.Resumed)
}

// LatestCutoff returns the Resumed of a route that returns now. Later entries are safe to deliver after any drop.
func LatestCutoff() int64 {
	return time.Now().Add(-MaxClockSkew).UnixMicro()
}

// resumed returns d as it is once the route has returned.
func (d Drop) resumed() Drop {
	if d.At != 0 && d.Resumed == 0 {
		d.Resumed = LatestCutoff()
	}
	return d
}

// NoteDrop records that the checkpoints of a route are about to be deleted. view is the name of those checkpoints.
func NoteDrop(ctx context.Context, store envelope.Store, view string) error {
	_, err := update(ctx, store, droppedPrefix+view, func(Drop) Drop { return Drop{At: time.Now().UnixMicro()} })
	return err
}

// WasDropped reports whether the route with the checkpoint name view has ever been dropped.
func WasDropped(ctx context.Context, store envelope.Store, view string) (bool, error) {
	drop, _, err := read[Drop](ctx, store, droppedPrefix+view)
	return drop.At != 0, err
}

// Resume returns the last drop of a route, or the zero value if there was none. Call it once the route is
// registered. The first call after a drop sets and stores Resumed.
func Resume(ctx context.Context, store envelope.Store, view string) (Drop, error) {
	return update(ctx, store, droppedPrefix+view, Drop.resumed)
}

// LastDrop returns what [Resume] would, but stores nothing.
func LastDrop(ctx context.Context, store envelope.Store, view string) (Drop, error) {
	drop, _, err := read[Drop](ctx, store, droppedPrefix+view)
	return drop.resumed(), err
}

// Suspend undoes [Resume]. Call it before registering a route that has no checkpoints. Such a route counts as resumed
// if a process has opened between NoteDrop and the deletion of the checkpoints, and its cutoff would be too early.
func Suspend(ctx context.Context, store envelope.Store, view string) error {
	_, err := update(ctx, store, droppedPrefix+view, func(drop Drop) Drop { return Drop{At: drop.At} })
	return err
}

// NoteSender records that service may deliver commands or replies to the service whose facts are in store.
func NoteSender(ctx context.Context, store envelope.Store, service string) error {
	return setTrue(ctx, store, senderPrefix+service)
}

// Senders returns the services that [NoteSender] has recorded. keys must yield the keys of the namespace that holds the
// facts.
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
	return setTrue(ctx, store, removesKey)
}

// Removes reports whether any build may have removed a key.
func Removes(ctx context.Context, store envelope.Store) (bool, error) {
	removes, _, err := read[bool](ctx, store, removesKey)
	return removes, err
}

// setTrue stores true as the fact with key, unless it is already stored.
func setTrue(ctx context.Context, store envelope.Store, key string) error {
	_, err := update(ctx, store, key, func(bool) bool { return true })
	return err
}

// read returns the fact with key, and the log that holds it. A fact that is not stored has the zero value.
func read[T any](ctx context.Context, store envelope.Store, key string) (value T, log envelope.Log, err error) {
	log, err = store.Read(ctx, key)
	if err != nil || log.Len == 0 {
		return value, log, err
	}

	err = json.Unmarshal([]byte(log.State.State), &value)
	return value, log, err
}

// update replaces the fact with key by the result of change, with a compare-and-swap, and returns that result. It
// writes nothing if the value stays the same.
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

	// Stores commit a state only with an entry, so append an empty one, with its offset as its ID.
	entry := &envelope.Entry{Time: time.Now().UnixMicro()}
	appended := log.Append(fmt.Sprint(log.Len), entry, envelope.Head{State: envelope.JSON(state)})
	_, err = store.Commit(ctx, key, log, appended)
	return next, err
}
