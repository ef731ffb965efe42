package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

const (
	accounts = 6
	clients  = 8 // Of each process.
)

type outcome = projected.Outcome[*backends.Error, int]

// ack is the line that a process prints after an entry has succeeded.
type ack struct {
	Account, ID string
	Status      string
}

// process runs clients until its standard input ends. Every process writes to every account. So the
// ferries of three processes write to the same records, and the fence keeps their writes apart.
func process(ctx context.Context, name string, endpoints []string, stdin io.Reader, out io.Writer) error {
	db, s, err := openStore(ctx, endpoints)
	if err != nil {
		return err
	}
	serving, stop := context.WithCancel(ctx)
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, entry.account, write.Provide(s).Call)
	p := &printer{to: bufio.NewWriter(out)}
	var all sync.WaitGroup
	for c := range clients {
		all.Go(func() {
			for n := 0; serving.Err() == nil; n++ {
				submit(ctx, lanes, p, entry{
					ID:      fmt.Sprintf("%s-%d-%d", name, c, n),
					Account: fmt.Sprint("account-", rand.IntN(accounts)),
					Cents:   1 + rand.IntN(10_000),
				})
			}
		})
	}
	_, err = io.Copy(io.Discard, stdin)
	stop()
	all.Wait()
	return errors.Join(err, lanes.Close(ctx), p.err, db.Close())
}

// submit submits an entry until that succeeds, always with the same identity. If an earlier try was
// written and only its reply was lost, the entry is not written again.
func submit(ctx context.Context, lanes *ferry.Ferry[string, entry, outcome], p *printer, e entry) {
	for ctx.Err() == nil {
		answer, err := lanes.Submit(ctx, e)
		if err == nil {
			p.print(ack{Account: e.Account, ID: e.ID, Status: answer.Status.String()})
			return
		}
	}
}

// printer prints whole lines. It may be used concurrently.
type printer struct {
	mu  sync.Mutex
	to  *bufio.Writer
	err error // guarded by mu; the first error
}

func (p *printer) print(a ack) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(p.to, a.Account, a.ID, a.Status)
	if err := p.to.Flush(); p.err == nil {
		p.err = err
	}
}
