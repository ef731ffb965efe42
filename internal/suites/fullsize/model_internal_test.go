package fullsize

import (
	"errors"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// wallet answers with the balance.
var wallet = Design[int]{Answer: func(line Line) int { return line.Balance }, RejectsOverdrafts: true}

func booked(id string, cents, balance int, began, ended int64) call[int] {
	return call[int]{input: Input{id, cents}, answer: balance, began: began, ended: ended}
}

func failed(id string, cents int, err error, began, ended int64) call[int] {
	return call[int]{input: Input{id, cents}, err: err, began: began, ended: ended}
}

func TestTheModelFindsTheOrderOfConcurrentCalls(t *testing.T) {
	t.Parallel()
	calls := []call[int]{booked("a", -2, 3, 1, 6), failed("b", -4, ErrRejected, 5, 7), booked("c", 5, 5, 2, 3)}

	history, err := serialize(wallet, calls)

	assert.Must(t, err)
	assert.EqualSlices(t, history.Lines, []Line{{Input{"c", 5}, 0, 5}, {Input{"a", -2}, 1, 3}})
	assert.EqualSlices(t, history.Rejected, []Input{{"b", -4}})
}

func TestTheModelRefusesWhatIsNotSerial(t *testing.T) {
	t.Parallel()
	first := booked("a", 5, 5, 3, 4)
	tests := map[string]struct {
		others []call[int]
		want   string
	}{
		"applied twice":       {[]call[int]{booked("b", 1, 7, 5, 6)}, "fits line 1"},
		"overwritten":         {[]call[int]{booked("b", 1, 1, 1, 6)}, "fits line 1"},
		"an overdraft":        {[]call[int]{booked("b", -6, -1, 5, 6)}, "is an overdraft"},
		"answered too early":  {[]call[int]{booked("b", 1, 6, 1, 2)}, "submitted after its answer"},
		"a stale rejection":   {[]call[int]{failed("b", -1, ErrRejected, 5, 6)}, "no balance during its call"},
		"an early rejection":  {[]call[int]{failed("b", -1, ErrRejected, 5, 6), booked("c", -5, 0, 7, 8)}, "no balance during its call"},
		"an unanswered input": {[]call[int]{failed("b", 1, errors.New("down"), 5, 6)}, "has failed: down"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			_, err := serialize(wallet, append(test.others, first))
			assert.ErrorContains(t, err, test.want)
		})
	}
}
