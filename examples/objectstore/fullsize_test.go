package main

import (
	"context"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/suites/fullsize"
)

// remoteBucket is a bucket behind the network of a run.
type remoteBucket struct {
	bucket
	run *fullsize.Run
}

func (b remoteBucket) Get(ctx context.Context, name string) (body []byte, etag string, err error) {
	b.run.Read(func() { body, etag, err = b.bucket.Get(ctx, name) })
	return body, etag, err
}

func (b remoteBucket) Put(ctx context.Context, name string, body []byte, ifMatch string) (string, error) {
	return fullsize.Send(b.run, ctx, func() (string, error) { return b.bucket.Put(ctx, name, body, ifMatch) })
}

func TestAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "main.go", "open(newFakeBucket(), ferry.Config{})")

	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		fake := newFakeBucket()
		start := func() fullsize.Submit[int] {
			bookings := open(remoteBucket{fake, run}, ferry.Config{Observer: run.Observer()})
			run.CloseAtEnd(bookings.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				outcome, err := bookings.Submit(ctx, booking{fullsize.Key, in.ID})
				return outcome.Result, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: func(line fullsize.Line) int { return line.Number + 1 }})

		fullsize.Settled(t, write, &store{bucket: fake})
		wantSettled(t, fake, fullsize.Key, history.IDs()...)
	})
}
