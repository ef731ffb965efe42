package retention

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
)

// position is how far a pass has come: to the page at Cursor, and in that through the key After.
type position struct {
	Cursor string `json:"cursor"`
	After  string `json:"after,omitempty"`
}

// step is a position that is reached when a visit ends.
type step struct {
	position
	ended chan error // nil at the start of a page
}

// pass visits the keys that are due, from the position of p on. Those that hang soon stop counting
// against the others.
func (w *Worker) pass(ctx context.Context, c clock, p progress) error {
	w.advanceHorizons(ctx, c, &p)
	// A visit makes one call at a time, so a high rate needs many. Few leave the connections to commands.
	slots := fair.NewPool(min(max(w.Rate/2500, 4), 32), 64, time.Second)
	steps := make(chan step, 10_000) // So many visits can overtake one that hangs.
	var following sync.WaitGroup
	following.Go(func() { w.follow(ctx, steps) })
	defer following.Wait()
	defer close(steps)
	for at := p.position; ; steps <- (step{position: at}) {
		keys, next, err := w.listDue(ctx, c, p, at)
		if err != nil {
			return err
		}
		for _, key := range keys {
			slot, err := slots.Acquire(ctx)
			if err != nil {
				return err
			}
			ended := make(chan error, 1)
			go func() {
				err := (&visit{Worker: w, Logs: w.Data, key: key, pass: &p}).run(ctx)
				slots.Release(slot, err == nil)
				ended <- err
			}()
			steps <- step{position{at.Cursor, key}, ended}
		}
		if at = (position{Cursor: next}); next == "" {
			return nil
		}
	}
}

// follow waits for the visits in order, so that the stored position never passes one that is running or
// was interrupted.
func (w *Worker) follow(ctx context.Context, steps <-chan step) {
	for s := range steps {
		var err error
		if s.ended != nil {
			err = <-s.ended
		}
		if ctx.Err() == nil {
			w.note(s.After, err)
			w.update(func(p *progress) { p.position = s.position })
		}
	}
}

// listDue returns the keys of one page that need a visit. Without summaries that is all of them.
func (w *Worker) listDue(ctx context.Context, c clock, p progress, at position) (keys []string, next string, err error) {
	logs, err := call(ctx, w, func(ctx context.Context) (logs []durable.LogSummary, err error) {
		if lister, ok := durable.As[durable.SummaryLister](w.Data.Engine); ok {
			logs, next, err = lister.ListSummaries(ctx, at.Cursor)
		} else {
			keys, next, err = w.Data.Engine.ListLogs(ctx, at.Cursor)
		}
		return logs, err
	})
	future := c.now().Add(max(w.Entries, tolerance)).UnixMicro()
	done := slices.IndexFunc(logs, func(log durable.LogSummary) bool { return at.After != "" && log.Key == at.After })
	for _, log := range logs[done+1:] {
		if w.due(&p, log) {
			keys = append(keys, log.Key)
		} else if at, _ := envelope.TimeOf(log.FirstBody); at > future && log.First < log.Len-1 {
			w.note(log.Key, fmt.Errorf("its entry at offset %d is dated in the future, and holds up the later ones", log.First))
		}
	}
	return keys, next, err
}

func (w *Worker) update(change func(*progress)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.progress)
}

func (w *Worker) note(key string, err error) {
	if err != nil {
		w.update(func(p *progress) {
			p.Failing = failures{p.Failing.Keys + 1, cmp.Or(p.Failing.First, fmt.Sprintf("%s: %.500v", failure.Quote(key), err))}
		})
	}
}
