package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/sim/internal/kit"
)

const (
	// firstKey is the environment variable that tells the child the number of its first key.
	firstKey = "GOFERRY_SIM_FIRST_KEY"
	// ackPrefix begins each line by which a child tells the test of an acknowledgement.
	ackPrefix = "sim: acknowledged "
)

// WriteForever is the work of the process that [Child] starts. It writes to env from several goroutines until
// the process is killed, and prints a line for every acknowledged input, which the test reads.
//
// It returns an error if a required field of the Kit is missing, if no test has started this process, or once
// 200 batches in a row have failed.
func (k *Kit[R, E, K, I, ID, S, O]) WriteForever(env R) error {
	if err := k.prepare(); err != nil {
		return fmt.Errorf("sim: %w", err)
	}

	first, err := strconv.Atoi(os.Getenv(firstKey))
	if err != nil {
		return fmt.Errorf("sim: WriteForever must run in a process that Kit.Test started with Kit.Child.Start, with the environment of its command: %w", err)
	}
	even := k.write.Provide(env)
	odd := even
	if k.atomic != nil && k.atomic.applyTo(env) {
		even, odd = k.atomic.with.Provide(env), k.atomic.without.Provide(env)
	}

	call := func(n int, ns []int) ([]kit.Answer, error) {
		provided := even
		if n%2 == 1 {
			provided = odd
		}

		key := k.Key(first + n)
		inputs := make([]I, len(ns))
		for i, n := range ns {
			inputs[i] = k.input(key, n)
		}
		outcomes, err := provided.Call(context.Background(), key, inputs)
		return kit.AnswersOf(outcomes), err
	}
	return kit.WriteForever(context.Background(), call, func(a kit.Ack) { fmt.Println(ackPrefix + a.String()) })
}

// silence is how long a child may go without an acknowledgement.
const silence = 30 * time.Second

// kills kills the child again and again, over the same data.
func (f faults) kills(t *testing.T) error {
	const runs = 20
	random := rand.New(rand.NewPCG(f.seed, 1))
	dir, acks := t.TempDir(), 0
	var all []*kit.Witness
	for run := 0; run < runs && !t.Failed(); run++ {
		w := kit.NewWitness(f.newKey)
		p := f.begin(t, dir, w)
		f.await(t, p, 1+random.IntN(200))
		time.Sleep(time.Duration(random.IntN(5_000)) * time.Microsecond) // So that the kill does not always follow an acknowledgement.
		f.end(t, p, w)
		f.look(t, fmt.Sprint("kill ", run+1), dir, w)
		acks += w.Acks()
		all = append(all, w)
	}
	f.look(t, "all together", dir, all...)
	t.Logf("sim: %d acknowledgements before %d kills, seed %d", acks, runs, f.seed)
	return nil
}

// powerCuts cuts the power of the child's disk, each time of a new one.
func (f faults) powerCuts(t *testing.T) (err error) {
	const runs = 5
	random := rand.New(rand.NewPCG(f.seed, 2))
	acks := 0
	for run := 0; run < runs && err == nil && !t.Failed(); run++ {
		t.Run(fmt.Sprint("cut ", run+1), func(t *testing.T) {
			var n int
			n, err = f.powerCut(t, 100+random.IntN(500))
			acks += n
		})
	}
	if err == nil {
		t.Logf("sim: %d acknowledgements before power cuts, seed %d", acks, f.seed)
	}
	return err
}

func (f faults) powerCut(t *testing.T, enough int) (acks int, err error) {
	disk, err := mishap.NewDisk(t.TempDir())
	if errors.Is(err, mishap.ErrUnable) {
		return 0, err
	}
	must(t, err)
	t.Cleanup(func() { must(t, disk.Unmount()) })
	w := kit.NewWitness(f.newKey)
	p := f.begin(t, disk.Dir, w)
	f.await(t, p, enough)
	// Acknowledgements from after this moment do not count: a sync may return anything while the
	// power is cut, and without power nobody would have received them.
	heard := p.Printed()
	must(t, disk.Cut())
	f.take(t, p.Kill()[:heard], w)
	must(t, errors.Join(disk.Unmount(), disk.Mount()))
	f.look(t, "after it", disk.Dir, w)
	return w.Acks(), nil
}

// slowSyncs makes every sync of the child take five milliseconds longer, as on a slow disk.
func (f faults) slowSyncs(t *testing.T) error {
	w, dir := kit.NewWitness(f.newKey), t.TempDir()
	p := f.begin(t, dir, w)
	f.await(t, p, 10)
	syncs, err := p.HarmSyncs(mishap.Slow, filepath.Join(t.TempDir(), "syncs"))
	if err != nil {
		return err
	}
	before := p.Printed()
	f.await(t, p, 200)
	f.end(t, p, w)
	n, err := syncs.Count()
	must(t, err)
	acks := w.Acks() - before
	if n == 0 {
		fail(t, kit.Unsynced(acks))
		return nil
	}
	t.Logf("sim: %d acknowledgements with %d slow syncs: %.1f entries a sync", acks, n, float64(acks)/float64(n))
	f.look(t, "after it", dir, w)
	return nil
}

// failingSyncs makes every sync fail from one moment on. An input that is acknowledged after that
// is not on the disk.
func (f faults) failingSyncs(t *testing.T) error {
	const inFlight = 300 // More than the child can have synced before and not yet printed.
	w, dir := kit.NewWitness(f.newKey), t.TempDir()
	p := f.begin(t, dir, w)
	f.await(t, p, 50)
	if _, err := p.HarmSyncs(mishap.Fail, filepath.Join(t.TempDir(), "syncs")); err != nil {
		return err
	}
	stopped := p.Await(inFlight, 2*time.Second)
	f.end(t, p, w)
	if stopped == nil {
		fail(t, kit.Unsynced(inFlight))
		return nil
	}
	f.look(t, "after it", dir, w)
	return nil
}

func (f faults) begin(t *testing.T, dir string, w *kit.Witness) *mishap.Process {
	t.Helper()
	cmd := f.child.Start(t, dir)
	cmd.Env = append(cmd.Environ(), fmt.Sprint(firstKey, "=", w.First))
	p, err := mishap.Start(cmd, ackPrefix)
	must(t, err)
	t.Cleanup(func() { p.Kill() })
	return p
}

func (f faults) await(t *testing.T, p *mishap.Process, acks int) {
	t.Helper()
	must(t, p.Await(acks, silence))
}

// end kills the child and records what it has printed.
func (f faults) end(t *testing.T, p *mishap.Process, w *kit.Witness) {
	t.Helper()
	f.take(t, p.Kill(), w)
}

func (f faults) take(t *testing.T, lines []string, w *kit.Witness) {
	t.Helper()
	for _, line := range lines {
		ack, err := kit.ParseAck(line)
		must(t, err)
		w.Acked(ack)
	}
}

// look opens the data that the child left, and checks it. It does so in a subtest, so that the
// store is closed at its end.
func (f faults) look(t *testing.T, name, dir string, witnesses ...*kit.Witness) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		store := f.child.Open(t, dir)
		for _, w := range witnesses {
			if v := w.Check(t.Context(), store); v != nil {
				f.fail(t, v)
				return
			}
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("sim: %v", err)
	}
}
