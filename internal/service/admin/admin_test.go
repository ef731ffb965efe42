package admin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/schedule"
)

// Most tests of this package run through its two callers. These are for what no goferry.Service would pass.

func emptyService() admin.Service {
	return admin.Of("bank", memengine.New(), memengine.New(), schedule.Once())
}

func TestMessagesAndTimersCannotBeDropped(t *testing.T) {
	t.Parallel()
	for _, view := range []string{envelope.MessagesView, envelope.TimersView} {
		assert.ErrorIs(t, emptyService().Drop(t.Context(), view), backends.ErrInvalid)
	}
}

func TestAnInvalidKeyCannotBeDeleted(t *testing.T) {
	t.Parallel()
	_, err := emptyService().Delete(t.Context(), "")
	assert.ErrorIs(t, err, backends.ErrInvalid)
	assert.Equal(t, fmt.Sprint(err), backends.ErrInvalid.Error()+": the key is empty")
}

func TestCommandsAreDiscardedOnlyIfTheirLossIsAccepted(t *testing.T) {
	t.Parallel()
	for _, acceptLoss := range []bool{false, true} {
		err := emptyService().Discard(t.Context(), "a", envelope.TimersView, 0, acceptLoss)
		assert.Equal(t, errors.Is(err, admin.ErrLosesCommands), !acceptLoss)
	}
}

func TestARouteWhoseStartCannotBeReadIsNotDropped(t *testing.T) {
	t.Parallel()
	const view = envelope.RoutePrefix + "pay"
	s := emptyService()

	start := envelope.Log{}.Append("0", &envelope.Entry{}, envelope.Head{State: `"soon"`})
	_, err := durable.NewLogWith(s.Facts, envelope.Codecs()).Commit(t.Context(), erase.StartPrefix+view, envelope.Log{}, start)
	assert.Must(t, err)

	_, isDecoding := errors.AsType[*json.UnmarshalTypeError](s.Drop(t.Context(), view))
	assert.Equal(t, isDecoding, true)
}
