package route

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	// radix is the span of a slot in slots of the level below. Those of level 0 span a second.
	radix = 64
	// collectEvery is how often delivered slots are deleted.
	collectEvery = time.Minute
)

// wheel holds the timers of a service in a hierarchical timing wheel whose slots are logs. A level
// has about 128 slots however many timers wait, and their keys say when they open, so one listing of
// pending keys finds all that is due. There is no cursor that a late write could fall behind.
type wheel struct {
	relay   *relay.Relay
	store   envelope.Store
	logs    *Logs
	courier *relay.Courier
	lanes   *ferry.Ferry[string, record, string]
}

// Timers creates the wheel, which a service with routes needs. The caller runs the sweeper of the
// relay. The view only registers the slots' checkpoint and reports their lag, whatever store it gets.
func (r *Router) Timers() (*relay.Relay, envelope.View) {
	w := new(wheel)
	w.store, w.logs = r.Open(envelope.TimersOf(r.Name))
	courier, view := r.deliver(w.store, envelope.TimersView, slotLetters)
	pending := view.PendingKeys
	view.PendingKeys = func(store envelope.Store, ctx context.Context) iter.Seq2[string, error] {
		return envelope.OpenSlots(pending(store, ctx))
	}
	w.courier, w.relay = courier, relay.New(w.store, view)
	w.relay.Sweeper.Every = schedule.Forever().Delayed(func(time.Duration) time.Duration { // Slots open on whole seconds.
		return time.Until(time.Now().Truncate(time.Second).Add(time.Second))
	})
	lanes := ferry.Config{Overflow: ferry.Wait, Values: ferry.NoValues}
	w.lanes = ferry.PerKey(lanes, func(rec record) string { return rec.key }, r.appending(w.store, w.commit).Call)
	r.wheel = w
	return w.relay, envelope.View{
		Name:     view.Name,
		Register: func(_ envelope.Store, ctx context.Context) error { return view.Register(w.store, ctx) },
		Lag: func(_ envelope.Store, ctx context.Context) (backends.Lag, error) {
			return envelope.TimerLag(w.store, ctx)
		},
	}
}

// runWheel deletes delivered slots until ctx ends. It begins with those that earlier processes have left.
func (r *Router) runWheel(ctx context.Context) {
	for pause := time.Duration(0); schedule.Sleep(ctx, pause) == nil; pause = collectEvery {
		r.Collect(ctx)
	}
	_ = r.wheel.lanes.Close(ctx) // What it cancels is repeated, because no checkpoint has passed it.
}

// Collect deletes the slots that are delivered. A timer that arrives meanwhile changes the fence, and
// so keeps its slot. After an error the next call continues.
func (r *Router) Collect(ctx context.Context) {
	w := r.wheel
	if w == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, collectEvery)
	defer cancel()
	var deleting sync.WaitGroup
	defer deleting.Wait()
	running := make(chan struct{}, 32) // Concurrent deletions share transactions.
	for key, err := range envelope.OpenSlots(w.logs.Keys(ctx)) {
		if err != nil {
			return
		}
		running <- struct{}{}
		deleting.Go(func() {
			log, err := w.store.Read(ctx, key)
			if mark, _ := log.Mark(envelope.TimersView); err == nil && log.Len > 0 && mark.Shown == log.Len {
				_ = w.logs.Delete(ctx, key, log)
			}
			<-running
		})
	}
}

// add is the [relay.Submit] of letters to a slot.
func (w *wheel) add(ctx context.Context, letters []relay.Letter) (int, error) {
	records := make([]record, len(letters))
	for i, l := range letters {
		records[i] = record{l.To, l.ID, envelope.Entry{Time: time.Now().UnixMicro(), Command: l.Command, Metadata: l.Metadata}, l.Lease}
	}
	ids, errs := w.lanes.SubmitAll(ctx, records)
	for i, err := range errs {
		if err != nil || ids[i] == "" {
			return i, cmp.Or(err, relay.ErrExpired)
		}
	}
	return len(letters), nil
}

// commit starts the delivery of timers that are overdue when they are added.
func (w *wheel) commit(store envelope.Store, ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error) {
	stored, err := store.Commit(ctx, key, read, next)
	if err == nil && envelope.SlotOf(key).IsOpen() {
		w.courier.Committed(key, stored)
		w.relay.Committed(key, read.Len, stored)
	}
	return stored, err
}

// scheduled returns the letter that adds c to the wheel.
func (c command) scheduled() (relay.Letter, error) {
	data, err := json.Marshal(c)
	return c.toSlot(envelope.Value{Data: envelope.JSON(data)}, envelope.TopLevel), err
}

// toSlot returns the letter that adds c, encoded as stored, to the lowest level that reaches its due
// time, and at most to maxLevel. A slot above level 0 opens half its span early, which leaves time to
// move its timers down.
func (c command) toSlot(stored envelope.Value, maxLevel int) relay.Letter {
	level, span := 0, int64(1)
	for wait := c.Due - time.Now().Unix(); wait >= 2*radix*span && level < maxLevel; level++ {
		span *= radix
	}
	slot := envelope.Slot{Opens: time.Unix(c.Due-c.Due%span-span/2, 0), Level: level}
	return relay.Letter{
		Message: envelope.Message{To: slot.Key(), Command: stored},
		ID:      c.ID, From: c.From, Service: envelope.TimersView,
		Queue: "\x00" + strconv.FormatInt(c.Due, 10), // Unlike the slot it is the same on every call, and no key has NUL.
	}
}

// slotLetters fires a timer of level 0, in a queue of its own. Any other moves down, whatever the
// clock says: in its own slot it would be taken for a duplicate, and lost.
func slotLetters(key string, row envelope.Row) ([]relay.Letter, error) {
	slot := envelope.SlotOf(key)
	if !slot.IsOpen() { // The clock was set back after the listing.
		return nil, projected.ErrBehind
	}
	var c command
	if err := json.Unmarshal([]byte(row.Entry.Command.Data), &c); err != nil {
		return nil, fmt.Errorf("%w: a timer: %w", backends.ErrUndecodable, err)
	}
	if slot.Level > 0 {
		return []relay.Letter{c.toSlot(row.Entry.Command, slot.Level-1)}, nil
	}
	letter := c.letter()
	letter.Queue = c.ID
	return []relay.Letter{letter}, nil
}
