package erase_test

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/schedule"
)

// Law Compensation: a compensation is on its way back, and its message is trimmed after Delete has
// read the key.
func TestCheckDeleteDuringATrim(t *testing.T) {
	t.Parallel()
	ctx, k := t.Context(), erase.KeyOf(memengine.New(), "payer", schedule.Stop())
	assert.Must(t, k.Store.Register(ctx, envelope.MessagesView))
	commit := func(key, id string, entry envelope.Entry) envelope.Log {
		log, err := k.Store.ReadFor(ctx, key, []string{id})
		assert.Must(t, err)
		log, err = k.Store.Commit(ctx, key, log, log.Append(id, &entry, envelope.Head{State: "0"}))
		assert.Must(t, err)
		return log
	}
	payment := envelope.Message{To: "payee", Command: envelope.Value{Data: "1"}, Compensation: []envelope.Value{{Data: "1"}}}
	commit("payer", "pay", envelope.Entry{Messages: []envelope.Message{payment}})
	commit("payee", "credit", envelope.Rejected(0, "payer", payment, "closed"))
	mark, _ := commit("payer", "last", envelope.Entry{}).Mark(envelope.MessagesView)
	_, err := k.Store.Move(ctx, "payer", mark, backends.Move{Shown: 2})
	assert.Must(t, err)

	log, err := k.Read(ctx)
	assert.Must(t, err)
	first, _, err := k.Engine.TrimLog(ctx, "payer", 1)
	assert.Must(t, err)
	assert.Equal(t, first, 1)
	assert.ErrorIs(t, k.CheckDelete(ctx, log), backends.ErrHeldUp)
}
