package importer

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

var errNegative = errors.New("a negative amount")

// partition behaves like the client of a broker: it reads on from its position, whatever has been saved. A chunk has two lines.
type partition struct {
	lines    []Line
	asideErr error

	position, saved int
	aside           []Line
}

func (p *partition) Next(context.Context) ([]Line, error) {
	if p.position == len(p.lines) {
		return nil, io.EOF
	}

	start := p.position
	p.position = min(start+2, len(p.lines))
	return p.lines[start:p.position], nil
}

func (p *partition) SetAside(_ context.Context, line Line, cause error) error {
	if p.asideErr == nil && errors.Is(cause, errNegative) {
		p.aside = append(p.aside, line)
	}
	return p.asideErr
}

func (p *partition) NotAside(_ context.Context, chunk []Line) ([]Line, error) {
	return slices.DeleteFunc(slices.Clone(chunk), func(line Line) bool { return slices.Contains(p.aside, line) }), nil
}

func (p *partition) SaveOffset(context.Context) error {
	p.saved = p.position
	return nil
}

// withDeposits returns lanes whose step rejects withdrawals, and a function that reads the balance of the account "1".
func withDeposits(t *testing.T) (lanes submitter, balance func() int64) {
	deposit := func(w Wallet, line Line) (Wallet, Entry, error) {
		if line.Cents < 0 {
			return w, Entry{}, errNegative
		}
		return book(w, line)
	}
	write := outbox.New(func(line Line) string { return line.ID }, deposit, outbox.Config{})
	table := outbox.InMemory[Entry]()

	wallets := assert.Value(outbox.Open(write, table, accountOf, outbox.Options{}))
	t.Cleanup(func() { assert.NoError(t, wallets.Close(context.Background())) })
	return wallets, func() int64 { return assert.Value(wallets.State(t.Context(), "1")).Balance }
}

func TestARejectedLineIsSetAside(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		lanes, balance := withDeposits(t)
		source := &partition{lines: []Line{{"1", "a", -1}, {"1", "b", 10}, {"1", "c", -2}}}

		assert.Must(t, Run(t.Context(), lanes, source))
		assert.EqualSlices(t, source.aside, []Line{{"1", "a", -1}, {"1", "c", -2}})
		assert.Equal(t, source.saved, 3)
		assert.Equal(t, balance(), 10)
	})
}

func TestOnlySeekingBackKeepsTheChunkThatHasFailed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		errDisk := errors.New("the disk is full")

		for seeksBack, wantAside := range map[bool]int{true: 1, false: 0} {
			lanes, balance := withDeposits(t)
			source := &partition{lines: []Line{{"1", "a", -1}, {"1", "b", 10}, {"1", "c", 5}}, asideErr: errDisk}
			assert.ErrorIs(t, Run(t.Context(), lanes, source), errDisk)
			assert.Equal(t, source.saved, 0)

			source.asideErr = nil
			if seeksBack {
				source.position = source.saved
			}
			assert.Must(t, Run(t.Context(), lanes, source))
			assert.Equal(t, len(source.aside), wantAside)
			assert.Equal(t, balance(), 15)
		}
	})
}

// An invoice has lines of 1 and 10 cents, and the producer resends the second.
func TestOnlyTheProducersIDBooksEachLineOnce(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		ids  [3]string
		want int64
	}{
		"the producer's ID":    {[3]string{"invoice/1", "invoice/2", "invoice/2"}, 11},
		"the offset":           {[3]string{"0", "1", "2"}, 21},
		"the invoice's number": {[3]string{"invoice", "invoice", "invoice"}, 1},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			lanes, balance := withDeposits(t)
			source := &partition{lines: []Line{{"1", test.ids[0], 1}, {"1", test.ids[1], 10}, {"1", test.ids[2], 10}}}

			assert.Must(t, Run(t.Context(), lanes, source))
			assert.Equal(t, balance(), test.want)
		})
	}
}
