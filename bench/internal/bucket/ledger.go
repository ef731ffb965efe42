package bucket

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/outbox"
)

// The names of the contenders.
const (
	objectPerRow = "an object per row"
	byHand       = "by hand"
	bundledStore = "s3.Open"
)

const (
	deadline = 5 * time.Second

	// maxCalls bounds the calls for one input on a bucket without faults.
	maxCalls = 20
)

// deposit is an input. All deposits have one cent.
type deposit struct{ Key, ID string }

// account is the state of a key.
type account struct{ Balance, Lines int }

// line is a row. Those of a key are numbered from 1.
type line struct{ N, Cents, Balance int }

// book is the step of every contender.
func book(a account, _ deposit) (account, line) {
	a = account{Balance: a.Balance + 1, Lines: a.Lines + 1}
	return a, line{N: a.Lines, Cents: 1, Balance: a.Balance}
}

// process is a running contender, with its own client and caches.
type process struct {
	submit func(context.Context, deposit) (line, error)
	close  func() error
}

// call submits d once, with the callers' deadline.
func (p process) call(d deposit) (line, error) {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	return p.submit(ctx, d)
}

// insist submits d until it has an answer.
func (p process) insist(d deposit) (answer line, err error) {
	for range maxCalls {
		answer, err = p.call(d)
		if err == nil {
			return answer, nil
		}
	}
	return line{}, fmt.Errorf("an input has failed %d times: %w", maxCalls, err)
}

// withProcesses starts so many processes of the round's contender, and closes them after use has returned.
// Their requests at the start, such as the checks of s3.Open, are not counted.
func (r round) withProcesses(bucket *remote, count int, use func([]process) error) (err error) {
	var processes []process
	defer func() {
		for _, p := range processes {
			err = errors.Join(err, p.close())
		}
	}()

	for range count {
		p, err := r.start(bucket, count > 1)
		if err != nil {
			return err
		}
		processes = append(processes, p)
	}

	time.Sleep(time.Second) // A sweeper's first listing starts at once.
	bucket.resetCounts()
	return use(processes)
}

func (r round) start(bucket *remote, sharesKeys bool) (process, error) {
	switch r.Contender {
	case byHand:
		return startGroupCommit(Objects{bucket.client()}, sharesKeys), nil
	case objectPerRow:
		return startOutbox(rowTable{objects: Objects{bucket.client()}, scanner: Objects{NewClient(bucket.Do)}})
	}

	engine, err := openEngine(bucket)
	if err != nil {
		return process{}, err
	}
	return startOutbox(outbox.OnEngine[line](engine))
}

// openEngine returns the ledger in the bundled store, as a new process has it.
func openEngine(bucket *remote) (durable.Engine, error) {
	db, err := s3.Open(context.Background(), bucket.client(), Name, s3.Config{})
	if err != nil {
		return nil, err
	}
	return db.Kind("accounts"), nil
}

func startOutbox(table outbox.Table[line]) (process, error) {
	step := func(a account, d deposit) (account, line, error) {
		next, row := book(a, d)
		return next, row, nil
	}
	write := outbox.New(func(d deposit) string { return d.ID }, step, outbox.Config{})

	silent := outbox.Options{Logger: slog.New(slog.DiscardHandler)}
	accounts, err := outbox.Open(write, table, func(d deposit) string { return d.Key }, silent)
	if err != nil {
		return process{}, err
	}

	submit := func(ctx context.Context, d deposit) (line, error) {
		outcome, err := accounts.Submit(ctx, d)
		return outcome.Result.Row, err
	}
	return process{submit, func() error { return accounts.Close(context.Background()) }}, nil
}
