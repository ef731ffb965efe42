package quota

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

// Virtual time needs a testing.T, which a program gets only from testing.Main. That function parses the flags and
// exits, so each round runs in a child process.

// roundVariable is the environment variable that has a child's round, as JSON.
const roundVariable = "GOFERRY_BENCH_QUOTA_ROUND"

func (r round) runInChild(ctx context.Context) (load.Sample, error) {
	program, err := os.Executable()
	if err != nil {
		return load.Sample{}, err
	}
	order, err := json.Marshal(r)
	if err != nil {
		return load.Sample{}, err
	}

	child := exec.CommandContext(ctx, program)
	child.Env = append(os.Environ(), roundVariable+"="+string(order))
	child.Stderr = os.Stderr
	reply, err := child.Output()
	if err != nil {
		return load.Sample{}, fmt.Errorf("%w: %s", err, reply)
	}

	var sample load.Sample
	err = json.Unmarshal(reply, &sample)
	return sample, err
}

// ServeIfChild returns at once, unless a section of this package has started this process. Then it prints the sample of a round, and exits.
func ServeIfChild() {
	order := os.Getenv(roundVariable)
	if order == "" {
		return
	}

	var r round
	if err := json.Unmarshal([]byte(order), &r); err != nil {
		log.Fatal("quota: ", err)
	}

	serve := func(t *testing.T) {
		if err := json.NewEncoder(os.Stdout).Encode(r.runInBubble(t)); err != nil {
			t.Fatal(err)
		}
		os.Exit(0) // Package testing would add its verdict to the output.
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "Round", F: serve}}, nil, nil)
}

func (r round) runInBubble(t *testing.T) load.Sample {
	var sample load.Sample
	var err error
	synctest.Test(t, func(*testing.T) { sample, err = r.run() })

	if err != nil {
		t.Fatal(err)
	}
	return sample
}
