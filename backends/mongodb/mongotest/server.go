package mongotest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/schedule"
)

// Server is one process of a [Cluster].
type Server struct {
	addr, dir string
	args      []string
	client    *mongo.Client
	process   *os.Process
	exited    chan struct{}
}

var errExited = errors.New("the server exited")

// startServer tries several ports, because the one that it picks may be in use.
func (c *Cluster) startServer(ctx context.Context, program string, flags ...string) (s *Server, err error) {
	for range 5 {
		if s, err = c.newServer(append([]string{program}, flags...)); err == nil {
			err = s.start(ctx)
		}
		if !errors.Is(err, errExited) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	if s.client, err = mongo.Connect(options.Client().SetHosts([]string{s.addr}).SetDirect(true)); err != nil {
		return nil, err
	}
	return s, nil
}

func (c *Cluster) newServer(args []string) (s *Server, err error) {
	port := 10_000 + rand.N(16_000) // Not ephemeral: the system could give that away before a restart.
	s = &Server{addr: fmt.Sprint("127.0.0.1:", port)}
	s.args = append(args, "--bind_ip=127.0.0.1", fmt.Sprint("--port=", port), "--nounixsocket", "--quiet",
		"--setParameter=enableTestCommands=1", "--setParameter=diagnosticDataCollectionEnabled=false")
	if s.dir, err = os.MkdirTemp(c.dir, args[0]); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servers = append(c.servers, s)
	return s, nil
}

// start runs the process and waits until its log says that it listens. A reply on the port would
// not prove that, because it could come from another server.
func (s *Server) start(ctx context.Context) error {
	log, err := os.Create(filepath.Join(s.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(s.args[0], s.args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = s.dir, log, log, dieWithParent()
	if err := cmd.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	s.process, s.exited = cmd.Process, make(chan struct{})
	go func() {
		defer close(s.exited)
		_ = cmd.Wait() // The state is reported below.
		text, _ := os.ReadFile(log.Name())
		cancel(fmt.Errorf("%w (%v): %s", errExited, cmd.ProcessState, text[max(0, len(text)-2000):]))
	}()
	return poll(ctx, func() error {
		text, err := os.ReadFile(log.Name())
		if err == nil && !bytes.Contains(text, []byte("Waiting for connections")) {
			return fmt.Errorf("%s is not listening on %s", s.args[0], s.addr)
		}
		return err
	})
}

// Client returns a direct connection to the server, for failpoints and statistics. The cluster
// closes it.
func (s *Server) Client() *mongo.Client { return s.client }

// Signal sends a signal to the process. SIGSTOP freezes it until SIGCONT.
func (s *Server) Signal(signal os.Signal) error { return s.process.Signal(signal) }

// Kill ends the process without a clean shutdown, and waits for it.
func (s *Server) Kill() {
	if s.process != nil {
		_ = s.process.Kill() // It may have exited already.
		<-s.exited
	}
}

// Restart kills the server if it is running, starts it on the same data, and waits until it has
// rejoined its replica set.
func (s *Server) Restart(ctx context.Context) error {
	s.Kill()
	if err := s.start(ctx); err != nil {
		return err
	}
	return s.awaitMember(ctx)
}

func (s *Server) run(ctx context.Context, command string, argument any) *mongo.SingleResult {
	return s.client.Database("admin").RunCommand(ctx, bson.D{{Key: command, Value: argument}})
}

type role struct {
	Primary   bool `bson:"isWritablePrimary"`
	Secondary bool `bson:"secondary"`
}

func (s *Server) hello(ctx context.Context) (r role, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	err = s.run(ctx, "hello", 1).Decode(&r)
	return r, err
}

func (s *Server) awaitMember(ctx context.Context) error {
	return poll(ctx, func() error {
		role, err := s.hello(ctx)
		if err == nil && !role.Primary && !role.Secondary {
			return fmt.Errorf("%s has not joined its replica set", s.addr)
		}
		return err
	})
}

// poll calls try until it succeeds, for at most three minutes.
func poll(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for err := try(); err != nil; err = try() {
		if schedule.Sleep(ctx, 100*time.Millisecond); ctx.Err() != nil {
			return fmt.Errorf("mongotest: %w: %w", context.Cause(ctx), err)
		}
	}
	return nil
}
