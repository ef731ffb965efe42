package stepcheck_test

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/reach"
)

// strictTable refuses each commit that has the row 1, as a constraint would.
type strictTable struct {
	outbox.Table[int]
	refusals int
}

func (s *strictTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if bytes.Contains(body, []byte(`"row":1}`)) {
		s.refusals++
		return "", fmt.Errorf("refusal %d: %w", s.refusals, backends.ErrInvalid)
	}
	return s.Table.Swap(ctx, key, token, body, pending)
}

// logOfPass returns the log of a whole test, which must pass.
func logOfPass(t *testing.T, table outbox.Table[int], config outbox.Config) string {
	t.Helper()

	s := booking(table, config)
	s.Tally = &reach.Tally[deposit]{Kind: func(d deposit) string {
		if d.Cents == 1 {
			return "one"
		}
		return "other"
	}}

	r := &recorder{TB: t}
	s.Check(t, r)
	s.CheckLong(t, r)
	s.Tally.Report(r)

	if r.failed {
		t.Fatal(r.said.String())
	}
	return r.said.String()
}

func TestRefusedInputsAreCounted(t *testing.T) {
	t.Parallel()

	assert.Matches(t, logOfPass(t, &strictTable{Table: outbox.InMemory[int]()}, outbox.Config{}),
		`refused inputs that the step had accepted: [1-9]\d* stored, [1-9]\d* refused.*first cause was ".*refusal 1:`,
		`"one": 0 stored, [1-9]\d* refused`,
		`"other": [1-9]\d* stored, 0 refused, [1-9]\d* more in refused batches`)
}

// A ferry would split a batch of more than MaxRows, and a full outbox only delays its inputs.
func TestASmallOutboxRefusesNoInput(t *testing.T) {
	t.Parallel()
	assert.NotContains(t, logOfPass(t, nil, outbox.Config{MaxRows: 1}), "refused")
}
