package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"

	"github.com/goferry/goferry/bench/internal/load"
)

// Build is a program that calls [Serve].
type Build struct{ Name, Path string }

// order asks a build for one round. The first order also says what to start.
type order struct {
	Suite, Dir, Workload string
	Config               Config
}

// InBuilds returns s with the builds as its contenders. Each build starts its own database, and
// runs the first contender of each workload.
func (s Suite) InBuilds(builds ...Build) Suite {
	var names []string
	for _, b := range builds {
		names = append(names, b.Name)
	}
	s.Workloads = slices.Clone(s.Workloads)
	for i := range s.Workloads {
		s.Workloads[i].Contenders = names
	}
	s.Start = func(_ context.Context, dir string, c Config) (Session, error) {
		workers := make([]worker, len(builds))
		return Session{
			Round: func(ctx context.Context, w Workload, build string) (load.Sample, error) {
				if ctx.Err() != nil {
					return load.Sample{}, ctx.Err()
				}
				i := slices.Index(names, build)
				return workers[i].ask(builds[i].Path, order{s.Name, dir, w.Name, c})
			},
			Close: func() (err error) {
				for _, w := range workers {
					if w.cmd != nil {
						err = errors.Join(err, w.orders.Close(), w.cmd.Wait())
					}
				}
				return err
			},
		}, nil
	}
	return s
}

// worker is the process of a build. It starts with its first order.
type worker struct {
	cmd     *exec.Cmd
	orders  io.WriteCloser
	samples *json.Decoder
}

func (w *worker) ask(program string, o order) (s load.Sample, err error) {
	if w.cmd == nil {
		cmd := exec.Command(program) // It stops its server when its input ends, so no context may kill it.
		cmd.Stderr = os.Stderr
		in, errIn := cmd.StdinPipe()
		out, errOut := cmd.StdoutPipe()
		if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
			return s, err
		}
		*w = worker{cmd, in, json.NewDecoder(out)}
	}
	if err = json.NewEncoder(w.orders).Encode(o); err == nil {
		err = w.samples.Decode(&s)
	}
	return s, err
}

// Serve answers each order of [Suite.InBuilds] with a sample, until in ends.
func Serve(ctx context.Context, suites []Suite, in io.Reader, out io.Writer) (err error) {
	var o order
	orders := json.NewDecoder(in)
	if err := orders.Decode(&o); err != nil {
		return fmt.Errorf("read the first order: %w", err)
	}
	s := suites[slices.IndexFunc(suites, func(s Suite) bool { return s.Name == o.Suite })]
	dir, err := Folder(o.Dir)
	if err != nil {
		return err
	}
	session, err := s.Start(ctx, dir, o.Config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, session.Close()) }()
	for more := true; more; more = orders.Decode(&o) == nil {
		w := s.Workloads[slices.IndexFunc(s.Workloads, func(w Workload) bool { return w.Name == o.Workload })]
		sample, err := session.measure(ctx, w, trial{w.Contenders[0], w.Pool})
		if err != nil {
			return err
		}
		if err := json.NewEncoder(out).Encode(sample); err != nil {
			return err
		}
	}
	return nil
}
