package faults_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
)

// otherCommit has a method of projected.TxStore with another signature.
type otherCommit struct {
	backends.LogStore[string, int, string, int]
}

func (otherCommit) CommitWith(view string) {}

func TestLogsDoesNotHideAMismatchedMethod(t *testing.T) {
	t.Parallel()
	inner := otherCommit{memory.NewLog[string, int, string, int]()}

	cause := assert.Recovered(func() { faults.Logs(faults.New(faults.Plan{}), inner) })
	assert.Contains(t, fmt.Sprint(cause), "otherCommit has CommitWith or MoveWith, but is not a projected.TxStore")
}
