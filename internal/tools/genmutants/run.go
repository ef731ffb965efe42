package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"
)

// errTimeUp ends a run that has used its time. That is not a failure.
var errTimeUp = errors.New("the time is up")

// run chooses mutants, judges them, and prints the survivors and a report for each package.
func (o options) run(ctx context.Context) ([]report, error) {
	if o.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, o.limit, errTimeUp)
		defer cancel()
	}

	root, err := filepath.Abs(o.root)
	if err != nil {
		return nil, err
	}
	o.root = root
	o.out = &lockedWriter{w: o.out}

	equivalents, err := readEquivalents(filepath.Join(o.root, "internal/tools/genmutants/equivalent.txt"))
	if err != nil {
		return nil, err
	}
	targets, err := o.targets()
	if err != nil {
		return nil, err
	}

	chosen := o.sample(targets)
	if len(chosen) == 0 {
		if err := problems(targets, equivalents, nil); err != nil {
			return nil, err
		}
		fmt.Fprintln(o.out, "there is nothing to mutate")
		return nil, nil
	}

	verdicts, err := o.judgeAll(ctx, targets, chosen)
	reports := summarize(o.out, targets, verdicts, equivalents) // Also after an interruption.
	return reports, errors.Join(err, problems(targets, equivalents, verdicts), total(reports).check(o.minRate))
}

// judgeAll judges the chosen mutants in order until ctx ends, and returns their verdicts. These
// include the saved verdicts that still hold.
func (o options) judgeAll(ctx context.Context, targets []*target, chosen []*mutant) (map[*mutant]verdict, error) {
	temp, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)

	saved, err := openResults(filepath.Join(o.root, ".cache/mutants"))
	if err != nil {
		return nil, err
	}
	defer saved.file.Close()

	overlay, err := instrument(temp, targets, chosen)
	if err != nil {
		return nil, err
	}
	o.assignSuites(ctx, temp, overlay, targets)

	verdicts := map[*mutant]verdict{}
	targetOf := map[*mutant]*target{}
	for _, t := range targets {
		for _, m := range t.chosen {
			targetOf[m] = t
			if v, ok := saved.find(m, t.suites); ok {
				verdicts[m] = v
			}
		}
	}

	var pending []*mutant
	for _, m := range chosen {
		if _, ok := verdicts[m]; !ok {
			pending = append(pending, m)
		}
	}
	fmt.Fprintf(o.out, "%d mutants, %d of them to be judged\n", len(chosen), len(pending))

	var (
		workers errgroup.Group
		mu      sync.Mutex // guards verdicts, saved and the targets' problems
	)
	workers.SetLimit(o.parallel)
	for _, m := range pending {
		t := targetOf[m]
		workers.Go(func() error {
			if ctx.Err() != nil {
				return nil
			}
			j, err := judgeBySuites(ctx, m, t.suites)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				if ctx.Err() == nil {
					t.problem = err
				}
				return nil
			}
			verdicts[m] = j.verdict
			if j.provisional {
				return nil
			}
			return saved.add(m, j, t.suites)
		})
	}
	err = workers.Wait()

	if cause := context.Cause(ctx); !errors.Is(cause, errTimeUp) {
		err = errors.Join(err, cause)
	}
	return verdicts, err
}

// instrument numbers the chosen mutants, and writes an overlay for go build that contains them all.
// A suite that judges several packages is therefore built only once.
func instrument(temp string, targets []*target, chosen []*mutant) (overlay string, err error) {
	texts := map[string]string{}
	number := 0
	for _, t := range targets {
		if len(t.chosen) == 0 {
			continue
		}
		for _, m := range t.chosen {
			number++
			m.number = number
		}

		files, bad, err := check(t.files, t.chosen, t.goVersion)
		if err != nil {
			return "", fmt.Errorf("%s: %w", t.pkg, err)
		}
		if len(bad) > 0 {
			return "", fmt.Errorf("%s: %d mutants do not compile without the others", t.pkg, len(bad))
		}
		maps.Copy(texts, files)

		first := t.files[0]
		texts[filepath.Join(filepath.Dir(first.path), "mutated_helper.go")] = fmt.Sprintf(helper, first.pkg.Name(), len(chosen)+1)
	}
	return writeOverlay(temp, texts)
}

// lockedWriter lets several goroutines print.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(p)
}
