package s3_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/outbox"
)

// payerVariable makes the test binary a process that pays. Its value is an address, a prefix, and the name of the process.
const payerVariable = "S3TEST_PAYER"

type (
	payment = outboxtest.Payment
	receipt = outboxtest.Receipt
)

// payForever lets four callers pay into one key, and prints each answer. A process that replaces a killed one has its name,
// and so first submits all its IDs again.
func payForever(role string) error {
	args := strings.Fields(role)
	db, err := s3.Unchecked(serverClient(args[0]), plainBucket, s3.Config{Prefix: args[1]})
	if err != nil {
		return err
	}

	write := outbox.New(payment.Ident, outboxtest.Book, outbox.Config{})
	table := outbox.OnEngine[receipt](db.WithSegmentsOf(400).Kind("test"))
	accounts, err := outbox.Open(write, table, func(payment) string { return "k" }, outbox.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}

	var callers sync.WaitGroup
	for caller := range 4 {
		callers.Go(func() {
			for n := 0; ; {
				outcome, err := accounts.Submit(context.Background(), payment{ID: fmt.Sprint(args[2], "-", caller, "-", n), Cents: 1 + n%7})
				if err == nil {
					fmt.Printf("paid %t %s\n", outcome.Result.Duplicate, assert.Value(json.Marshal(outcome.Result.Row)))
					n++
				}
			}
		})
	}
	callers.Wait()
	return errors.New("the callers have ended")
}

func TestThreeProcessesAgreeWithASerialRunThroughKillsAndCuts(t *testing.T) {
	t.Parallel()
	address, config := serverAddress(t), newPrefix()
	table := outbox.OnEngine[receipt](open(t, serverClient(address), config).Kind("test"))

	cutting := assert.Value(proxy.New("tcp", address))
	defer cutting.Close()
	var cuts atomic.Int64
	cutter := proxy.Cutter(rand.New(rand.NewPCG(1, 2)), 30, &cuts)
	cutting.Judge(func(from proxy.From) proxy.Verdict {
		if from == proxy.Client {
			return proxy.Pass
		}
		return cutter(from)
	})

	start := func(name int) *mishap.Process {
		cmd := exec.Command(os.Args[0], fmt.Sprint("-tls=", *overTLS))
		cmd.Env = append(os.Environ(), fmt.Sprint(payerVariable, "=", cutting.Addr(), " ", config.Prefix, " ", name))

		process := assert.Value(mishap.Start(cmd, "paid "))
		t.Cleanup(func() { process.Kill() })
		return process
	}

	processes := []*mishap.Process{start(0), start(1), start(2)}
	answered := make([]int, len(processes))
	var answers []string
	for kill := range 9 {
		victim := kill % len(processes)
		assert.Must(t, processes[victim].Await(max(1, answered[victim]+30-processes[victim].Printed()), 3*time.Minute))

		lines := processes[victim].Kill()
		answers = append(answers, lines...)
		answered[victim] = len(lines)
		if kill < 6 {
			processes[victim] = start(victim)
		}
	}

	// A serial run of the stored payments must give the same receipts, and so must every answer.
	var account outboxtest.Account
	serial := map[string]receipt{}
	for _, stored := range assert.Value(table.Rows(t.Context(), "k")) {
		assert.Equal(t, serial[stored.Payment.ID], receipt{})

		next, want, err := outboxtest.Book(account, stored.Payment)
		assert.Must(t, err)
		assert.Equal(t, stored, want)
		account, serial[stored.Payment.ID] = next, want
	}

	duplicates := 0
	for _, answer := range answers {
		isDuplicate, text, _ := strings.Cut(answer, " ")
		if isDuplicate == "true" {
			duplicates++
		}

		var got receipt
		assert.Must(t, json.Unmarshal([]byte(text), &got))
		assert.Equal(t, got, serial[got.Payment.ID])
	}

	if cuts.Load() == 0 || duplicates == 0 {
		t.Errorf("the run was too easy: %d cuts and %d duplicates", cuts.Load(), duplicates)
	}
	t.Logf("%d rows, %d answers, %d duplicates, %d cuts", len(serial), len(answers), duplicates, cuts.Load())
}
