// Package virtual runs the rounds of a benchmark in virtual time.
//
// Virtual time needs a testing.T, which a program gets only from testing.Main. That function parses the flags and
// exits, so each round runs in a child process.
package virtual

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/bench/internal/load"
)

// Runner runs rounds of the type R, which must survive being encoded as JSON.
type Runner[R any] struct {
	// Variable is the environment variable that has a child's round. Each runner needs its own.
	Variable string
	// Run measures a round. It is called in a synctest bubble.
	Run func(R) (load.Sample, error)
}

// InChild measures round in a copy of this program, which must call [Runner.ServeIfChild] first.
func (r Runner[R]) InChild(ctx context.Context, round R) (load.Sample, error) {
	program, err := os.Executable()
	if err != nil {
		return load.Sample{}, err
	}
	order, err := json.Marshal(round)
	if err != nil {
		return load.Sample{}, err
	}

	child := exec.CommandContext(ctx, program)
	child.Env = append(os.Environ(), r.Variable+"="+string(order))
	child.Stderr = os.Stderr
	reply, err := child.Output()
	if err != nil {
		return load.Sample{}, fmt.Errorf("%w: %s", err, reply)
	}

	var sample load.Sample
	err = json.Unmarshal(reply, &sample)
	return sample, err
}

// ServeIfChild returns at once, unless [Runner.InChild] has started this process. Then it prints the sample of a round, and exits.
func (r Runner[R]) ServeIfChild() {
	order := os.Getenv(r.Variable)
	if order == "" {
		return
	}

	var round R
	if err := json.Unmarshal([]byte(order), &round); err != nil {
		log.Fatal(r.Variable, ": ", err)
	}

	serve := func(t *testing.T) {
		if err := json.NewEncoder(os.Stdout).Encode(r.InBubble(t, round)); err != nil {
			t.Fatal(err)
		}
		os.Exit(0) // Package testing would add its verdict to the output.
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "Round", F: serve}}, nil, nil)
}

// InBubble measures round in this process. An error of the round ends the test.
func (r Runner[R]) InBubble(t *testing.T, round R) load.Sample {
	var sample load.Sample
	var err error
	synctest.Test(t, func(*testing.T) { sample, err = r.Run(round) })

	if err != nil {
		t.Fatal(err)
	}
	return sample
}
