package fullsize

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
)

// Input is a deposit, or a withdrawal if its amount is negative. A pipeline without amounts uses only the ID.
type Input struct {
	ID    string
	Cents int
}

// maxInputs is more than any run has.
const maxInputs = 1 << 12

// newInput returns the nth input of a run. Withdrawals outweigh deposits, so that the order decides which are rejected.
//
// Every amount is one more than a multiple of maxInputs. A balance therefore tells how many inputs were accepted, and
// no two lines have the same.
func newInput(n int) Input {
	multiple := rand.New(rand.NewPCG(uint64(n), 0)).IntN(20) - 10
	return Input{ID: strconv.Itoa(n), Cents: multiple*maxInputs + 1}
}

// Line is an accepted input in the serial model.
type Line struct {
	Input
	Number  int // from 0
	Balance int // after the input
}

// History is a serial execution.
type History struct {
	Lines    []Line
	Rejected []Input
}

// IDs returns the IDs of the accepted inputs, in order.
func (h History) IDs() []string {
	ids := make([]string, len(h.Lines))
	for i, line := range h.Lines {
		ids[i] = line.ID
	}
	return ids
}

// Balance returns the final balance.
func (h History) Balance() int { return h.balanceAfter(len(h.Lines)) }

// balanceAfter returns the balance after so many lines.
func (h History) balanceAfter(lines int) int {
	if lines == 0 {
		return 0
	}
	return h.Lines[lines-1].Balance
}

// nextLine returns the line that input would add.
func (h History) nextLine(input Input) Line {
	return Line{Input: input, Number: len(h.Lines), Balance: h.Balance() + input.Cents}
}

// call is an input with what its caller was told.
type call[Answer any] struct {
	input        Input
	answer       Answer
	err          error
	began, ended int64 // on a logical clock
}

// serialize returns the serial execution that explains calls, or as much of it as it has found and an error. It knows
// nothing of batches or retries.
func serialize[Answer comparable](design Design[Answer], calls []call[Answer]) (History, error) {
	var accepted, rejected []call[Answer]
	for _, c := range calls {
		switch {
		case c.err == nil:
			accepted = append(accepted, c)
		case errors.Is(c.err, ErrRejected):
			rejected = append(rejected, c)
		default:
			return History{}, fmt.Errorf("input %s has failed: %w", c.input.ID, c.err)
		}
	}

	history, err := sortAccepted(design, accepted)
	if err != nil {
		return history, err
	}

	for _, c := range rejected {
		if !design.RejectsOverdrafts || !wasOverdraft(history, accepted, c) {
			return history, fmt.Errorf("input %s was rejected, which no balance during its call explains", c.input.ID)
		}
		history.Rejected = append(history.Rejected, c.input)
	}
	return history, nil
}

// sortAccepted brings calls into the order that their answers imply, and returns their lines.
func sortAccepted[Answer comparable](design Design[Answer], calls []call[Answer]) (history History, err error) {
	var latestBegin int64
	for number := range calls {
		rest := calls[number:]
		i := slices.IndexFunc(rest, func(c call[Answer]) bool { return c.answer == design.Answer(history.nextLine(c.input)) })
		if i < 0 {
			return history, fmt.Errorf("none of the remaining %d answers fits line %d, so an input was lost, applied twice or answered wrongly",
				len(rest), number)
		}
		rest[0], rest[i] = rest[i], rest[0]

		next := rest[0]
		line := history.nextLine(next.input)
		switch {
		case design.RejectsOverdrafts && line.Balance < 0:
			return history, fmt.Errorf("input %s was accepted, although it is an overdraft", line.ID)
		case next.ended < latestBegin:
			return history, fmt.Errorf("input %s stands behind one that was submitted after its answer", line.ID)
		}

		latestBegin = max(latestBegin, next.began)
		history.Lines = append(history.Lines, line)
	}
	return history, nil
}

// wasOverdraft reports whether the input of rejected is an overdraft at a point of history that lies within its call.
// accepted has the calls of the history's lines, in order.
func wasOverdraft[Answer any](history History, accepted []call[Answer], rejected call[Answer]) bool {
	first, last := 0, len(accepted) // The least and the most lines that can precede it.
	for number, c := range accepted {
		if c.ended < rejected.began {
			first = number + 1
		}
		if c.began > rejected.ended {
			last = min(last, number)
		}
	}

	for lines := first; lines <= last; lines++ {
		if history.balanceAfter(lines)+rejected.input.Cents < 0 {
			return true
		}
	}
	return false
}
