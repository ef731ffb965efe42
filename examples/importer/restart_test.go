package importer

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

var errCrash = errors.New("the reader has crashed")

// crashingFile is one chunk. Its reader crashes once: when it has set aside so many lines, before it does anything else.
type crashingFile struct {
	lines   []Line
	crashAt int

	aside map[string]bool
	saved bool
}

func (f *crashingFile) crash() error {
	if len(f.aside) != f.crashAt {
		return nil
	}
	f.crashAt = -1
	return errCrash
}

func (f *crashingFile) Next(context.Context) ([]Line, error) {
	if f.saved {
		return nil, io.EOF
	}
	return f.lines, nil
}

func (f *crashingFile) SetAside(_ context.Context, line Line, _ error) error {
	err := f.crash()
	if err == nil {
		f.aside[line.ID] = true
	}
	return err
}

func (f *crashingFile) NotAside(_ context.Context, chunk []Line) ([]Line, error) {
	return slices.DeleteFunc(slices.Clone(chunk), func(line Line) bool { return f.aside[line.ID] }), nil
}

func (f *crashingFile) SaveOffset(context.Context) error {
	err := f.crash()
	f.saved = err == nil
	return err
}

// The deposit at the end would cover all the withdrawals, and they are more than an outbox remembers.
func TestARestartBooksNoRejectedLine(t *testing.T) {
	const withdrawals = 1000

	withdraw := func(w Wallet, line Line) (Wallet, Entry, error) {
		if w.Balance+line.Cents < 0 {
			return w, Entry{}, errNegative
		}
		return book(w, line)
	}
	write := outbox.New(func(line Line) string { return line.ID }, withdraw, outbox.Config{})

	for _, crashAt := range []int{0, 300, 900, withdrawals} {
		assert.RunInBubble(t, strconv.Itoa(crashAt), func(t *testing.T) {
			file := &crashingFile{crashAt: crashAt, aside: map[string]bool{}}
			for n := range withdrawals {
				file.lines = append(file.lines, Line{"1", strconv.Itoa(n), -1})
			}
			file.lines = append(file.lines, Line{"1", "deposit", 5000})

			wallets := assert.Value(outbox.Open(write, outbox.InMemory[Entry](), accountOf, outbox.Options{}))
			defer wallets.Close(t.Context())

			assert.ErrorIs(t, Run(t.Context(), wallets, file), errCrash)
			assert.Must(t, Run(t.Context(), wallets, file))

			assert.Equal(t, len(file.aside), withdrawals)
			assert.Equal(t, assert.Value(wallets.State(t.Context(), "1")).Balance, 5000)
		})
	}
}
