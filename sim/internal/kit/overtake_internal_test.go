package kit

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

type fencedLog struct {
	fence int
	log   []any
}

// rereading describes a store of one record whose commit is a write and a read. The zero value ignores that read.
type rereading struct {
	takesFence  func(read fencedLog) bool
	takesRecord bool

	derivesContext, ignoresContext, locks bool
	hasTimeout, ignoresValues             bool
	writeTime                             time.Duration
}

func (d rereading) open() *Store {
	var mu sync.Mutex
	var stored fencedLog
	commitLock := make(chan struct{}, 1)

	request := func(ctx context.Context, apply func()) {
		if !d.ignoresContext {
			_ = ctx.Err()
			if !d.ignoresValues {
				_ = ctx.Value(&mu) // As net/http does.
			}
		}
		mu.Lock()
		defer mu.Unlock()
		apply()
	}
	get := func(ctx context.Context) (record fencedLog) {
		request(ctx, func() { record = stored })
		return record
	}

	write := func(ctx context.Context, _, read, next any) (_ any, err error) {
		if d.derivesContext {
			var cancel context.CancelFunc
			ctx, cancel = context.WithCancel(ctx)
			defer cancel()
		}
		if d.hasTimeout {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Hour)
			defer cancel()
		}
		if d.locks {
			commitLock <- struct{}{}
			defer func() { <-commitLock }()
		}
		time.Sleep(d.writeTime)

		own := fencedLog{fence: read.(fencedLog).fence + 1, log: next.(fencedLog).log}
		request(ctx, func() {
			if stored.fence+1 != own.fence {
				err = errors.New("conflict")
				return
			}
			stored = own
		})

		switch current := get(ctx); {
		case d.takesRecord:
			own = current
		case d.takesFence != nil && d.takesFence(read.(fencedLog)):
			own.fence = current.fence
		}
		return own, err
	}

	return &Store{
		ID:  func(_ any, n int) any { return n },
		Log: func(record any) []any { return record.(fencedLog).log },
		Step: func(record, _ any, n int) (any, bool) {
			return fencedLog{log: append(slices.Clip(record.(fencedLog).log), n)}, true
		},
		ReadFor: func(ctx context.Context, _ any, _ []int) (any, error) { return get(ctx), nil },
		Write:   write,
		Resume:  func(Do, schedule.Schedule, context.Context, any) (map[any]error, error) { return nil, nil },
	}
}

func TestOvertake(t *testing.T) {
	t.Parallel()
	always := func(fencedLog) bool { return true }
	ifNew := func(read fencedLog) bool { return read.fence == 0 }
	unlessNew := func(read fencedLog) bool { return read.fence > 0 }

	for name, test := range map[string]struct {
		store   rereading
		fails   bool
		untried string
	}{
		"its own fence":                  {},
		"the whole later record":         {store: rereading{takesRecord: true}},
		"a later fence after a creation": {store: rereading{takesFence: ifNew}, fails: true},
		"a later fence after an update":  {store: rereading{takesFence: unlessNew}, fails: true},
		"a derived context":              {store: rereading{takesFence: always, derivesContext: true}, fails: true},
		"a timeout":                      {store: rereading{takesFence: always, hasTimeout: true}, fails: true},
		"a timeout that hides requests":  {store: rereading{takesFence: always, hasTimeout: true, ignoresValues: true}, untried: behindTimeout},
		"no context":                     {store: rereading{takesFence: always, ignoresContext: true}, untried: ignoresContext},
		"both requests under a lock":     {store: rereading{takesFence: always, locks: true}, untried: rivalWasLate},
		"a slow store":                   {store: rereading{writeTime: time.Minute}, untried: rivalWasLate},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				store := test.store.open()
				o := &overtaking{store: store, rivalStore: store}

				assert.Equal(t, o.check(t.Context()) != nil, test.fails)
				assert.Equal(t, o.untried, test.untried)
			})
		})
	}
}
