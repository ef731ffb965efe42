package postings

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

// Against is the paths of two programs that call [Work]: a build with an earlier commit of the
// library, and one with the current library. Each starts a server of its own.
type Against [2]string

// order asks a worker for one round. The first one also says what to start.
type order struct {
	Database, Dir, Workload string
	Config                  Config
}

// Measure is [Database.Measure] for the service alone, with rounds that alternate between the builds.
func (a Against) Measure(d Database, ctx context.Context, show io.Writer, dir string, config Config) (tables []Table, err error) {
	var orders [2]*json.Encoder
	var samples [2]*json.Decoder
	for i, program := range a {
		worker := exec.Command(program) // It stops its server when its input ends, so ctx must not kill it.
		worker.Stderr = os.Stderr
		in, errIn := worker.StdinPipe()
		out, errOut := worker.StdoutPipe()
		if err := errors.Join(errIn, errOut, worker.Start()); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, in.Close(), worker.Wait()) }()
		orders[i], samples[i] = json.NewEncoder(in), json.NewDecoder(out)
	}
	for _, w := range d.workloads {
		if !selects(config.Workloads, w.name) {
			continue
		}
		got, err := load.Turns(config.Rounds, len(a), func(i int) (s Sample, err error) {
			if err = errors.Join(ctx.Err(), orders[i].Encode(order{d.Name, dir, w.name, config})); err == nil {
				err = samples[i].Decode(&s)
			}
			return s, err
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, err)
		}
		tables = append(tables, Table{d.title, w.name, map[string][]Sample{earlier: got[0], service: got[1]}})
		fmt.Fprintln(show, tables[len(tables)-1])
	}
	if len(tables) == 0 {
		return nil, errNothing
	}
	return tables, nil
}

// Work answers each order of [Against.Measure] with a sample. When in ends, it verifies the statement.
func Work(ctx context.Context, in io.Reader, out io.Writer) (err error) {
	var o order
	orders := json.NewDecoder(in)
	if orders.Decode(&o) != nil {
		return nil
	}
	d := Databases[slices.IndexFunc(Databases, func(d Database) bool { return d.Name == o.Database })]
	dir, err := os.MkdirTemp(o.Dir, "")
	if err = errors.Join(err, os.Chmod(dir, 0o711)); err != nil {
		return err
	}
	o.Config.Rounds, o.Config.Contenders = 1, []string{service}
	r, err := newRun(ctx, d.start, dir, o.Config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	for more := true; more; more = orders.Decode(&o) == nil {
		got, err := r.rounds(ctx, d.workloads[slices.IndexFunc(d.workloads, func(w workload) bool { return w.name == o.Workload })])
		if err != nil {
			return err
		}
		if err := json.NewEncoder(out).Encode(got[service][0]); err != nil {
			return err
		}
	}
	return r.verify(ctx)
}
