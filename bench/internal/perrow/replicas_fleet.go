package perrow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// fleet runs rounds in child processes, which it keeps from one round to the next.
//
// A round has three exchanges with each process, and all processes finish one before the next begins:
//
//  1. The process gets an [assignment], and replies when its connections are warm.
//  2. It gets an [interval], starts its callers, and replies when the calls of that interval have returned.
//  3. It is told to stop, and replies with its [tally].
//
// So the load lasts as long as any measured call. Otherwise a starving call would succeed when its rivals stop.
type fleet struct {
	address  string
	delay    time.Duration
	window   load.Window
	children []child
	rounds   int
}

// warmKeys is the number of keys that each process has to itself.
const warmKeys = 8

// round returns an error unless the store ends up with the entries that were acknowledged. A pool of 0 means replicaPool.
func (f *fleet) round(ctx context.Context, l replicaLoad, contender string, pool int) (_ load.Sample, err error) {
	f.rounds++
	db := database{Address: f.address, Schema: fmt.Sprint("db", f.rounds), Delay: f.delay, Pool: int32(cmp.Or(pool, replicaPool))}

	keys := make([]string, l.keys+l.processes*warmKeys)
	for i := range keys {
		keys[i] = fmt.Sprint(i)
	}

	admin, err := db.connect(ctx, &load.Network{}, 0)
	if err != nil {
		return load.Sample{}, err
	}
	defer admin.Close()
	defer func() { err = errors.Join(err, db.drop(admin)) }()
	if err := db.create(ctx, admin, contender, keys); err != nil {
		return load.Sample{}, err
	}

	var assignments []assignment
	for own := range slices.Chunk(keys[l.keys:], warmKeys) {
		callers := (l.callers + len(assignments)) / l.processes // These add up to l.callers.
		assignments = append(assignments, assignment{Database: db, Contender: contender, Callers: callers, Keys: keys[:l.keys], WarmKeys: own})
	}
	total, err := f.run(assignments)
	if err != nil {
		return load.Sample{}, errors.Join(err, f.close())
	}

	stored, err := countLines(ctx, admin, contender)
	if err != nil {
		return load.Sample{}, err
	}
	return total.sample(f.window.Measure), total.check(stored)
}

// run gives each assignment to a process, and returns the sum of their tallies.
func (f *fleet) run(assignments []assignment) (tally, error) {
	processes := len(assignments)
	for len(f.children) < processes {
		c, err := startChild()
		if err != nil {
			return tally{}, err
		}
		f.children = append(f.children, c)
	}

	if _, err := exchange[signal](f.children, assignments); err != nil {
		return tally{}, err
	}

	serverCPU := load.WatchPostgres()
	from := time.Now().Add(f.window.Warm)
	measured := interval{From: from, To: from.Add(f.window.Measure)}
	if _, err := exchange[signal](f.children, slices.Repeat([]interval{measured}, processes)); err != nil {
		return tally{}, err
	}

	used := serverCPU() // The server's processes end with their connections.
	tallies, err := exchange[tally](f.children, make([]signal, processes))
	total := sumOf(tallies)
	total.ServerCPU = used
	return total, err
}

// close ends the processes, and waits for them.
func (f *fleet) close() (err error) {
	for _, c := range f.children {
		err = errors.Join(err, c.input.Close(), c.output.Close())
	}
	for _, c := range f.children {
		err = errors.Join(err, c.cmd.Wait())
	}
	f.children = nil
	return err
}

// child is a process in [ServeIfReplica]. It exits when its input ends.
type child struct {
	cmd     *exec.Cmd
	input   io.WriteCloser
	output  io.Closer
	replies *json.Decoder
}

func startChild() (child, error) {
	program, err := os.Executable()
	if err != nil {
		return child{}, err
	}

	cmd := exec.Command(program, replicaFlag)
	cmd.Stderr = os.Stderr
	input, errInput := cmd.StdinPipe()
	output, errOutput := cmd.StdoutPipe()
	if err := errors.Join(errInput, errOutput); err != nil {
		return child{}, err
	}
	return child{cmd: cmd, input: input, output: output, replies: json.NewDecoder(output)}, cmd.Start()
}

// exchange sends each order to the child with the same index, and then waits for their replies.
func exchange[Reply, Order any](children []child, orders []Order) ([]Reply, error) {
	for i, order := range orders {
		if err := json.NewEncoder(children[i].input).Encode(order); err != nil {
			return nil, fmt.Errorf("write to replica %d: %w", i, err)
		}
	}

	replies := make([]Reply, len(orders))
	for i := range replies {
		if err := children[i].replies.Decode(&replies[i]); err != nil {
			return nil, fmt.Errorf("read from replica %d: %w", i, err)
		}
	}
	return replies, nil
}
