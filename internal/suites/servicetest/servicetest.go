// Package servicetest tests the calls of a service on any database.
//
// Every database runs all cases. A feature has a file of its own, which registers its cases in init.
package servicetest

import (
	"cmp"
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

// Store is a database under test.
type Store struct {
	// Open returns an empty database with default settings, which it closes when t ends.
	Open func(t *testing.T) goferry.DB
	// Virtual runs the cases in virtual time.
	Virtual bool
}

// scene is one run of a case.
type scene struct {
	*testing.T
	store Store
	db    goferry.DB // empty at the start
}

var cases = map[string]func(scene){}

// Run runs all cases as parallel subtests.
func Run(t *testing.T, store Store) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := func(t *testing.T) { test(scene{t, store, store.Open(t)}) }
			if store.Virtual {
				synctest.Test(t, run)
			} else {
				run(t)
			}
		})
	}
}

// open returns a service on s.db, which is closed when the case ends.
func open[S, C, E any](s scene, d goferry.Definition[S, C, E]) *goferry.Service[S, C, E] {
	s.Helper()
	return openIn(s.Context(), s, d)
}

func openIn[S, C, E any](ctx context.Context, s scene, d goferry.Definition[S, C, E]) *goferry.Service[S, C, E] {
	s.Helper()
	d.Logger = cmp.Or(d.Logger, slog.New(slog.DiscardHandler))
	service, err := goferry.Open(ctx, s.db, d)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { assert.Must(s, service.Close(context.Background())) })
	return service
}

// settle waits until the messages and views of service have caught up.
func (s scene) settle(service interface{ WaitIdle(context.Context) error }) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()
	assert.Must(s, service.WaitIdle(ctx))
}

// await waits until done returns true. Its deadline only keeps a test from hanging.
func (s scene) await(what string, done func() bool) {
	s.Helper()
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			s.Fatalf("gave up waiting for %s", what)
		}
	}
}
