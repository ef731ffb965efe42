package kit

import (
	"context"
	"fmt"
)

// Cast says who takes part in a history, and what may go wrong in it.
type Cast struct {
	// Writers has the calls of each writer. A call is a list of the numbers of its inputs.
	Writers  [][][]int
	Sweepers int
	Retries  int
	// Faults and Crashes are how many of each there may be.
	Faults, Crashes int
}

// Play makes one history on a new key. next chooses one of the options by its index. Play returns
// the violation of a law, nil if there is none.
func Play(ctx context.Context, store *Store, c Cast, next func(options []string) int) (*History, *Violation) {
	w := c.world(ctx, newSession(store.withoutGuesses())) // Users' scripts name the read of each call.
	w.checksContents = store.Invariant != nil
	w.play(func(int) int { return next(w.names()) })
	return w.history, w.broken
}

func (c Cast) world(ctx context.Context, s *session) *world {
	sc := scenario{retries: c.Retries, kinds: []fault{fail, lose, late, refuse}}
	for n, calls := range c.Writers {
		a := actor{name: fmt.Sprint("w", n+1)}
		for _, ns := range calls {
			a.calls = append(a.calls, ns)
		}
		sc.actors = append(sc.actors, a)
	}
	for n := range c.Sweepers {
		sc.actors = append(sc.actors, actor{name: fmt.Sprint("s", n+1), calls: []call{{}}})
	}
	const any = 1 << 30
	return &world{session: s, ctx: ctx, scenario: sc, left: limits{c.Faults, c.Crashes, any}}
}

// Lacks reports whether the store shows no entry for key. That includes a key that it cannot read.
func (s *Store) Lacks(ctx context.Context, key any) bool {
	reader := session{store: s, key: key}
	reader.look(ctx)
	return len(reader.state.Log) == 0 && len(reader.state.View) == 0
}
