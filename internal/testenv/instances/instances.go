//go:build unix

// Package instances runs the HTTP examples as processes that tests can kill and restart.
package instances

import (
	"cmp"
	"io"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// Patience is how long a test waits for progress.
const Patience = 2 * time.Minute

const childVariable = "SERVICE_TEST_INSTANCE"

// Main is a TestMain that runs main instead of the tests in an [Instance].
func Main(m *testing.M, main func()) {
	if os.Getenv(childVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// Instance is one process of a program that takes -listen and -store, and prints "listening on".
type Instance struct {
	*mishap.Process
	// Program is the executable for the next start. Default: the test binary.
	Program string
	url     atomic.Value // of string
}

// Start starts the process, and returns when it listens.
func (i *Instance) Start(t *testing.T, store string) {
	t.Helper()
	cmd := exec.Command(cmp.Or(i.Program, os.Args[0]), "-listen", "127.0.0.1:0", "-store", store)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	cmd.Stderr = io.Discard // It logs every failure that a kill causes.
	p, err := mishap.Start(cmd, "listening on ")
	if err != nil {
		t.Fatal(err)
	}
	i.Process = p
	Await(t, "listening address", func() bool { return p.Printed() > 0 })
	i.url.Store("http://" + p.Lines()[0])
}

// URL returns the current address. It may be called during a restart.
func (i *Instance) URL() string { return i.url.Load().(string) }

// Pair is two instances on one store.
type Pair struct {
	Instances [2]Instance
	store     string
	turn      atomic.Uint32
}

// StartPairOf starts two instances of program, which run until the test ends.
func StartPairOf(t *testing.T, program, store string) *Pair {
	t.Helper()
	p := &Pair{store: store}
	for n := range p.Instances {
		p.Instances[n].Program = program
		p.Instances[n].Start(t, store)
		t.Cleanup(func() { p.Instances[n].Kill() })
	}
	return p
}

// URL returns the address of each instance in turn.
func (p *Pair) URL() string { return p.Instances[p.turn.Add(1)%2].URL() }

// Restart kills instance n modulo 2, and starts it again.
func (p *Pair) Restart(t *testing.T, n int) {
	t.Helper()
	p.Instances[n%2].Kill()
	p.Instances[n%2].Start(t, p.store)
}

// Await polls until something has happened, and fails the test after [Patience].
func Await(t *testing.T, what string, happened func() bool) {
	t.Helper()
	for begun := time.Now(); !happened(); time.Sleep(5 * time.Millisecond) {
		if time.Since(begun) > Patience {
			t.Fatalf("no %s within %v", what, Patience)
		}
	}
}

// Postgres starts a server that runs until the test ends.
func Postgres(t *testing.T) *pgserver.Server {
	t.Helper()
	server, err := pgserver.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Error(err)
		}
	})
	return server
}
