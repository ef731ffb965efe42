package mongodb_test

import (
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

func TestServiceCalls(t *testing.T) {
	t.Parallel()
	servicetest.Run(t, servicetest.Store{Open: func(t *testing.T) goferry.DB { return newDB(t, replicaSet) }})
}

// Law ReadsWithoutState: these calls read the document that has the state.
func TestOnlyReadLogReceivesTheState(t *testing.T) {
	t.Parallel()
	var meter proxy.Meter
	ctx, state := t.Context(), make([]byte, 1<<20)
	e := newDB(t, replicaSet, options.Client().SetDialer(&meter)).logs
	assert.Must(t, e.Register(ctx, "view"))
	fence, _, err := e.CommitLog(ctx, "k", 0, state, []durable.StoredEntry{{ID: "a", Body: []byte("1")}})
	assert.Must(t, err)
	_, marks, err := e.CommitLog(ctx, "k", fence, state, []durable.StoredEntry{{Pos: 1, ID: "b", Body: []byte("2")}})
	assert.Must(t, err)
	_, errMarks := e.(durable.MarkReader).ReadMarks(ctx, "k")
	_, errEntries := e.Entries(ctx, "k", 0, 2)
	_, errMove := e.MoveMark(ctx, "k", marks[0], backends.Move{Shown: 2})
	received := meter.Received()
	log, err := e.ReadLog(ctx, "k", nil)
	assert.Must(t, errors.Join(errMarks, errEntries, errMove, err))
	if received >= int64(len(state)) || len(log.State) != len(state) {
		t.Errorf("got %d bytes and then a state of %d, want fewer than the state's %d and then all of it", received, len(log.State), len(state))
	}
}
