package apitest_test

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

// fixture is released data: never edit it. A later format gets a file of its own.
const fixture = "testdata/envelope-1.json"

type storedLog struct {
	Head    envelope.Head
	IDs     []string
	Entries []*envelope.Entry
}

func readFixture(t *testing.T) []byte {
	indented, err := os.ReadFile(fixture)
	assert.NoError(t, err)
	var compact bytes.Buffer
	assert.NoError(t, json.Compact(&compact, indented))
	return compact.Bytes()
}

func TestWritesTheStoredFormat(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bank()
		d.Version = 1
		older, newer := open(t, db, bank()), open(t, db, d)
		time.Sleep(time.Millisecond)
		submit(t, older, "alice", "w", Withdraw{5}, ErrFunds)
		submit(t, older, "alice", "d", Deposit{100}, nil)
		submit(t, older, "bob", "d", Deposit{limit}, nil)
		time.Sleep(time.Millisecond)
		submit(t, newer, "alice", "t", Transfer{"bob", 30}, nil)
		settle(t, newer)
		got, err := json.Marshal(map[string]storedLog{"alice": dump(t, newer, "alice"), "bob": dump(t, newer, "bob")})
		assert.NoError(t, err)
		assert.DeepEqual(t, string(got), string(readFixture(t)))
	})
}

func dump(t *testing.T, s *Bank, key string) storedLog {
	log, err := logsOf(s).Read(t.Context(), key)
	assert.NoError(t, err)
	stored := storedLog{Head: log.State}
	for row, err := range logsOf(s).Entries(t.Context(), key, 0, log.Len) {
		assert.NoError(t, err)
		stored.IDs, stored.Entries = append(stored.IDs, row.ID), append(stored.Entries, row.Entry)
	}
	return stored
}

// The fixture has no checkpoints, so its messages are delivered again and must be recognized.
func TestReadsTheStoredFormat(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		logs, err := codec.JSON[map[string]storedLog]().Decode(readFixture(t))
		assert.NoError(t, err)
		s := open(t, db, bank())
		for key, stored := range logs {
			var log envelope.Log
			for i, id := range stored.IDs {
				log = log.Append(id, stored.Entries[i], stored.Head)
			}
			_, err := logsOf(s).Commit(t.Context(), key, envelope.Log{}, log)
			assert.NoError(t, err)
		}
		settle(t, s)
		submit(t, s, "alice", "w", Withdraw{5}, ErrFunds)
		assert.DeepEqual(t, submit(t, s, "alice", "t", Transfer{"bob", 30}, nil).Events, []Event{Posted{-30}, Sent{"bob", 30}})
		wantState(t, s, "alice", 100)
		assert.DeepEqual(t, dump(t, s, "bob"), logs["bob"])
	})
}
