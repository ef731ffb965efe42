package stepcheck

import (
	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/kit"
)

const (
	writers         = 3
	maxInputs       = 40
	choicesPerInput = 3
	// maxChoice exceeds the number of options, so that some operations stay undisturbed.
	maxChoice = 63
)

// plan decides a history. All that concerns an input is drawn with it, so that rapid can remove them together.
type plan []submission

type submission struct {
	input  any // With a type parameter, each test of a user would compile several more generators.
	sender sender

	// duplicate, unless it is 0, has resender submit an input again: 1 is this input, 2 the one before, and so on.
	duplicate int
	resender  sender

	choices []int // for the scheduler
}

// hasEarlierAttempt reports whether a write of the input is already on its way: see [overtakenTable]. It has no draw
// of its own, so that the fail files of users keep their inputs.
func (s submission) hasEarlierAttempt() bool { return s.resender.joins }

type sender struct {
	writer int
	joins  bool // The input joins the writer's last batch.
}

// plansOf makes few draws for each input, because the time that rapid needs to shrink grows with their square.
func plansOf(inputs *rapid.Generator[any]) *rapid.Generator[plan] {
	var all []sender
	for writer := range writers {
		all = append(all, sender{writer: writer}, sender{writer: writer, joins: true})
	}
	senders := rapid.SampledFrom(all)
	duplicates := rapid.SampledFrom([]int{0, 0, 0, 1, 1, 2, 3, 5})
	choices := rapid.Uint8Max(maxChoice)

	submissions := rapid.Custom(func(t *rapid.T) submission {
		s := submission{
			input:     inputs.Draw(t, "input"),
			sender:    senders.Draw(t, "sender"),
			duplicate: duplicates.Draw(t, "duplicate"),
			resender:  senders.Draw(t, "resender"),
		}
		for range choicesPerInput {
			s.choices = append(s.choices, int(choices.Draw(t, "choice")))
		}
		return s
	})

	// A slice of rapid has about five elements, whatever its bound. That is too few to reach most limits of a step.
	first, second := rapid.SliceOfN(submissions, 0, maxInputs/2), rapid.SliceOfN(submissions, 1, maxInputs/2)
	return rapid.Custom(func(t *rapid.T) plan { return append(first.Draw(t, "first"), second.Draw(t, "second")...) })
}

func (p plan) cast() kit.Cast {
	calls := make([][][]int, writers)
	submit := func(s sender, n int) {
		if !s.joins || len(calls[s.writer]) == 0 {
			calls[s.writer] = append(calls[s.writer], nil)
		}
		batches := calls[s.writer]
		batches[len(batches)-1] = append(batches[len(batches)-1], n)
	}

	for n, s := range p {
		submit(s.sender, n)
		if s.duplicate > 0 {
			submit(s.resender, max(0, n+1-s.duplicate))
		}
	}
	return kit.Cast{Writers: calls, Sweepers: 1, Retries: 5, Faults: 1 + len(p), Crashes: 2}
}

// chooser returns the function that chooses among the scheduler's options. With the first, nothing goes wrong.
func (p plan) chooser() func(options int) int {
	var choices []int
	for _, s := range p {
		choices = append(choices, s.choices...)
	}

	made := 0
	return func(options int) int {
		made++
		if made > len(choices) || choices[made-1] >= options {
			return 0
		}
		return choices[made-1]
	}
}
