package apitest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

type nameLogs = backends.LogStore[string, int, string, string]

// movesAnyway is a store that updates a checkpoint although it reports a conflict.
type movesAnyway struct{ nameLogs }

func (s movesAnyway) Move(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	mark, err := s.nameLogs.Move(ctx, key, read, move)
	if err != nil {
		log, _ := s.Read(ctx, key)
		latest, _ := log.Mark(read.View)
		_, _ = s.nameLogs.Move(ctx, key, latest, move)
	}
	return mark, err
}

// In each history, s1 writes the row of b, and its update of the checkpoint then conflicts with that of w1.
func TestTailRowsMayBeAheadOfTheCheckpoint(t *testing.T) {
	t.Parallel()
	const start = "w1 commit,w2 read,w2 commit,s1 read,w1 project,"
	newLogs := memory.NewLog[string, int, string, string]
	tests := []struct {
		name    string
		logs    nameLogs
		writers []string
		steps   string
		want    string
	}{
		{"only the rows change", newLogs(), []string{"a", "b"}, "s1 project", "<nil>"},
		{"a read stays current", newLogs(), []string{"a", "b"}, "s2 read,s1 project,s2 project", "<nil>"},
		{"only the checkpoint changes", newLogs(), []string{"a", "b", "c"}, "s1 project,s2 read,w3 read,w3 commit,s2 project,w3 project", "<nil>"},
		{"a refused update is written", movesAnyway{newLogs()}, []string{"a", "b", "c"}, "w3 read,w3 commit,s1 project", "a definite refusal wrote nothing"},
	}
	for _, test := range tests {
		open := func(*testing.T) *logVariant { return &logVariant{LogStore: test.logs, rows: newBucket(), put: putRows} }
		kit := sim.ForLogView(open, projected.Tail("rows", (*logVariant).putEntries), (*logVariant).shown)
		script := sim.Script(strings.Split(start+test.steps, ",")...)

		history := kit.Play(kit.Open(t), sim.Scenario{Writers: test.writers, Sweepers: 2}, script)
		if history.ScriptErr != nil {
			t.Errorf("%s: %v", test.name, history.ScriptErr)
		}
		if !strings.Contains(fmt.Sprint(history.Err), test.want) {
			t.Errorf("%s: want %s, got:\n%v", test.name, test.want, history)
		}
	}
}
