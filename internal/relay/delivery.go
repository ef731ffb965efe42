package relay

import (
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// delivery is the store as one projection of a relay sees it. It tracks the checkpoint, whose fence
// the heartbeat changes without the projection's knowledge.
type delivery struct {
	envelope.Store
	relay *Relay
	key   string

	lock chan struct{} // held across I/O, where a mutex would stop the clock of testing/synctest
	mark backends.Mark // guarded by lock during run
}

func (d *delivery) run(ctx context.Context, log envelope.Log, contested bool) error {
	if contested {
		if err := d.touch(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var beating sync.WaitGroup
	defer beating.Wait()
	done := make(chan struct{})
	defer close(done)
	beating.Go(func() { d.beat(ctx, done, cancel) })
	_, err := d.relay.view.Project(d, ctx, d.key, log)
	return err
}

// beat keeps the key until done is closed, and calls lost if another process has taken it.
func (d *delivery) beat(ctx context.Context, done <-chan struct{}, lost func()) {
	for ctx.Err() == nil {
		select {
		case <-done:
			return
		case <-time.After(heartbeat):
			if failure.IsConflict(d.touch(ctx)) {
				lost()
			}
		}
	}
}

// touch changes the fence of a pending checkpoint, and nothing else.
func (d *delivery) touch(ctx context.Context) error {
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	if !d.mark.Behind {
		return nil
	}
	return d.move(ctx, backends.Move{Shown: d.mark.Shown, Age: backends.KeepAge})
}

// Move is that of the store, with the current fence.
func (d *delivery) Move(ctx context.Context, _ string, _ backends.Mark, move backends.Move) (backends.Mark, error) {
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
