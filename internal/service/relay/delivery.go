package relay

import (
	"context"
	"iter"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
)

// delivery is the store as one projection of a relay sees it. It tracks the checkpoint, whose fence
// the heartbeat changes without the projection's knowledge. Both write under lock, with the fence of the
// previous write, so they do not conflict with each other. The heartbeat has ended when run returns.
type delivery struct {
	envelope.Store
	relay *Relay
	key   string
	read  record

	lock chan struct{} // held across I/O, where a mutex would stop the clock of testing/synctest
	mark backends.Mark // guarded by lock during run
}

func (d *delivery) run(ctx context.Context, contested bool) error {
	if contested {
		if err := d.touch(ctx); err != nil {
			return err
		}
	}
	from := d.mark.Shown
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done, beaten := make(chan struct{}), make(chan struct{})
	beating := time.AfterFunc(heartbeat, func() { // Most deliveries end earlier, and need no goroutine.
		defer close(beaten)
		d.beat(ctx, done, cancel)
	})
	defer func() {
		if close(done); !beating.Stop() {
			<-beaten
		}
	}()
	if err := d.awaitSlot(ctx, from); err != nil {
		return err
	}
	_, err := d.relay.view.Project(d, ctx, d.key, d.read.Log)
	return err
}

// beat keeps the key until done is closed, and calls lost if another process has taken it.
func (d *delivery) beat(ctx context.Context, done <-chan struct{}, lost func()) {
	for ctx.Err() == nil {
		if failure.IsConflict(d.touch(ctx)) {
			lost()
			return
		}
		select {
		case <-done:
			return
		case <-time.After(heartbeat):
		}
	}
}

// touch changes the fence of a pending checkpoint, and nothing else.
func (d *delivery) touch(ctx context.Context) error {
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	if !d.mark.Behind || ownerless(d.mark) {
		return nil
	}
	return d.move(ctx, backends.Move{Shown: d.mark.Shown, Age: backends.KeepAge})
}

// Entries is that of the store, unless the entries were handed over.
func (d *delivery) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[envelope.Row, error] {
	rows := d.read.handed
	if len(rows) == 0 || from < rows[0].Pos || to > d.read.Len {
		return d.Store.Entries(ctx, key, from, to)
	}
	return func(yield func(envelope.Row, error) bool) {
		for pos := from; pos < to && yield(rows[pos-rows[0].Pos], nil); pos++ {
		}
	}
}

// Move is that of the store, with the current fence.
func (d *delivery) Move(ctx context.Context, _ string, _ backends.Mark, move backends.Move) (backends.Mark, error) {
	if move.Shown == d.read.Len {
		fair.Finishing(ctx)
	}
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	err := d.move(ctx, move)
	return d.mark, err
}

// move writes the checkpoint. d.lock is held.
func (d *delivery) move(ctx context.Context, move backends.Move) error {
	moved, err := d.Store.Move(ctx, d.key, d.mark, move)
	if err == nil {
		d.relay.moved(d.key, d.mark, moved)
		d.mark = moved
	}
	return err
}
