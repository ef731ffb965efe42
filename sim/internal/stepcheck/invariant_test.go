package stepcheck_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

const document = `{"b":1,"a":2}`

// rewriting is a table that returns each row as another text with the same meaning, as a jsonb column does.
type rewriting struct {
	outbox.Table[json.RawMessage]
	text string
}

func (r rewriting) Find(ctx context.Context, key string, ids []string) (map[string]json.RawMessage, error) {
	rows, err := r.Table.Find(ctx, key, ids)
	for id := range rows {
		rows[id] = json.RawMessage(r.text)
	}
	return rows, err
}

// keepingBytes has a step that always returns row, and an invariant that depends on its bytes, as a hash does.
func keepingBytes(row json.RawMessage) stepcheck.Subject[int, deposit, json.RawMessage] {
	step := func(n int, _ deposit) (int, json.RawMessage, error) { return n + 1, row, nil }

	return stepcheck.Subject[int, deposit, json.RawMessage]{
		Write:  outbox.New(deposit.id, step, outbox.Config{}),
		Inputs: deposits(),
		Invariant: func(n int, rows []json.RawMessage) error {
			if len(rows) != n || !bytes.Equal(rows[n-1], row) {
				return errors.New("the chain breaks")
			}
			return nil
		},
	}
}

func TestTheInvariantGetsTheRowsOfTheTable(t *testing.T) {
	t.Parallel()
	s := keepingBytes(json.RawMessage(document))

	s.Table = rewriting{outbox.InMemory[json.RawMessage](), document}
	s.Check(t, t)

	for _, text := range []string{`{"a":2,"b":1}`, `{"b": 1, "a": 2}`} {
		s.Table = rewriting{outbox.InMemory[json.RawMessage](), text}
		mustFail(t, s, "holds for the stored rows.*the chain breaks")
	}
}

func TestAnInvariantDoesNotChangeTheRowsOfTheTable(t *testing.T) {
	t.Parallel()
	shared := json.RawMessage("1")

	s := keepingBytes(shared)
	s.Table = outbox.InMemory[json.RawMessage]()
	s.Invariant = func(_ int, rows []json.RawMessage) error {
		rows[0][0] = '2'
		return nil
	}

	s.Check(t, t)
	assert.Equal(t, string(shared), "1")
}

func TestTheReportBlamesJSONForARewrittenRow(t *testing.T) {
	t.Parallel()
	mustFail(t, keepingBytes(json.RawMessage(`{"a": 1}`)), "holds for the stored rows.*the chain breaks.*read back from JSON")
}

func TestTheReportShowsTheRowThatBreaksTheInvariant(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat("x", 200)
	step := func(n int, _ deposit) (int, string, error) { return n + 1, padding + "culprit" + padding, nil }

	mustFail(t, holding(func(int, []string) error { return errPoor }, step), "the last row is .x+culprit")
}
