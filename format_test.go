package goferry_test

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/envelope"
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
	wantErr(t, err, nil)
	var compact bytes.Buffer
	wantErr(t, json.Compact(&compact, indented), nil)
	return compact.Bytes()
}

func TestWritesTheStoredFormat(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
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
		wantErr(t, err, nil)
		equal(t, string(got), string(readFixture(t)))
	})
}

func dump(t *testing.T, s *Bank, key string) storedLog {
	log, err := s.Store().Read(t.Context(), key)
	wantErr(t, err, nil)
	stored := storedLog{Head: log.State}
	for row, err := range s.Store().Entries(t.Context(), key, 0, log.Len) {
		wantErr(t, err, nil)
		stored.IDs, stored.Entries = append(stored.IDs, row.ID), append(stored.Entries, row.Entry)
	}
	return stored
}

// The fixture has no checkpoints, so its messages are delivered again and must be recognized.
func TestReadsTheStoredFormat(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		logs, err := codec.JSON[map[string]storedLog]().Decode(readFixture(t))
		wantErr(t, err, nil)
		s := open(t, db, bank())
		for key, stored := range logs {
			var log envelope.Log
			for i, id := range stored.IDs {
				log = log.Append(id, stored.Entries[i], stored.Head)
			}
			_, err := s.Store().Commit(t.Context(), key, envelope.Log{}, log)
			wantErr(t, err, nil)
		}
		settle(t, s)
		submit(t, s, "alice", "w", Withdraw{5}, ErrFunds)
		equal(t, submit(t, s, "alice", "t", Transfer{"bob", 30}, nil).Events, []Event{Posted{-30}, Sent{"bob", 30}})
		wantState(t, s, "alice", 100)
		equal(t, dump(t, s, "bob"), logs["bob"])
	})
}
