package fence

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The titles of the fence sheet and of the one before it. The old one is kept until the next roll,
// because late writers are refused by the entries on it. Readers need only Title.
const (
	Title     = "_typed_sheets_fence"
	PrevTitle = "_typed_sheets_fence_prev"
)

// ringSize is how many of the last commits a fence row remembers.
const ringSize = 64

// State is a fence row: the number and token of the last commit, and what the queue keeps beside
// them. It is not changed once it is made.
type State struct {
	Number int64  // of the last commit, 0 before the first
	Token  string // of the last commit
	Epoch  int64  // counts the fence sheets, from 1
	// BlockStart is the metadata id that belongs to commit BlockFirst. The next commits have the
	// next ids.
	BlockStart, BlockFirst int64
	Spreadsheet            string // the id of the spreadsheet, by which a copy is noticed

	Head, Tail int64 // first row that is not terminal, and last row, of the queue
	Counter    int64 // the last sequence that was given
	Layout     int64 // changes whenever rows of the queue move or come back to life
	// Counts are the numbers of rows of the queue by status: pending, processing, done, failed.
	Counts   [4]int64
	Tampered int64 // how many edits by people were noticed
	// RemovedSequence is the highest sequence that cleanup removed, and RemovedAt when.
	RemovedSequence int64
	RemovedAt       string

	// CheckedFrom and CheckedTo are the rows that Checksum covers, 0 if none.
	CheckedFrom, CheckedTo int64
	Checksum               string
	// Foreign is 1 while rows of the queue may be open that no commit has written.
	Foreign int64
	// Doubled says that the row replaced another one than that of its predecessor: see [ErrDoubled].
	Doubled bool
	swap    bool   // the row is on the sheet of a swap fence
	ring    []mark // the last commits, oldest first
	writer  string // the beginning of the tokens of the fence that made this value
}

type mark struct {
	number int64
	token  string
}

// Next returns the state of the commit after s, with a new token.
func (s State) Next() State {
	next := s
	next.Number++
	next.Token = newToken(s.writer)
	next.ring = append(slices.Clone(s.ring[max(0, len(s.ring)-ringSize+1):]), mark{next.Number, next.Token})
	next.CheckedFrom, next.CheckedTo = 0, 0
	return next.Sealed(nil)
}

// Sealed returns s with the checksum of its own numbers and of the given cells of queue rows.
func (s State) Sealed(cells [][]any) State {
	s.Checksum = s.sum(cells)
	return s
}

// Intact reports whether cells, those of the rows CheckedFrom to CheckedTo, are as the last commit
// wrote them.
func (s State) Intact(cells [][]any) bool { return s.Checksum == s.sum(cells) }

// Holds reports whether the commit with that number was made with token. It is false for one that s
// no longer remembers.
func (s State) Holds(number int64, token string) bool {
	return slices.Contains(s.ring, mark{number, token})
}

// holder returns the token of a commit, or "" if s does not remember it.
func (s State) holder(number int64) string {
	for _, m := range s.ring {
		if m.number == number {
			return m.token
		}
	}
	return ""
}

// Others returns the other writers who made the commits after number, as far as s remembers them. A
// writer is known by the beginning of its tokens.
func (s State) Others(number int64) []string {
	var others []string
	for _, m := range s.ring {
		if writer := m.token[:min(writerSize, len(m.token))]; m.number > number && writer != s.writer {
			others = append(others, writer)
		}
	}
	return others
}

// The first characters of a token are the same in all tokens of a writer.
const (
	writerSize = 4
	tokenSize  = 12
)

// newToken returns a random token of a writer.
func newToken(writer string) string { return (writer + rand.Text())[:tokenSize] }

func (s State) sum(cells [][]any) string {
	h := sha256.New()
	fmt.Fprintf(h, "%d\x1f%s\x1f%d\x1f%d\x1f%d", s.Number, s.Token, s.Head, s.Tail, s.Counter)
	for _, row := range cells {
		h.Write([]byte{0x1e})
		for _, v := range row {
			text, _ := ecma.String(v)
			fmt.Fprintf(h, "%T%d\x1f%s\x1f", v, len(text), text)
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// fields lists the columns of a fence row in their order. They are part of the format.
func (s *State) fields() []field {
	return []field{
		integer("number", &s.Number), text("token", &s.Token), integer("epoch", &s.Epoch),
		integer("blockStart", &s.BlockStart), integer("blockFirst", &s.BlockFirst), text("spreadsheetId", &s.Spreadsheet),
		integer("head", &s.Head), integer("tail", &s.Tail), integer("counter", &s.Counter), integer("layout", &s.Layout),
		integer("pending", &s.Counts[0]), integer("processing", &s.Counts[1]),
		integer("done", &s.Counts[2]), integer("failed", &s.Counts[3]), integer("tampered", &s.Tampered),
		integer("removedSequence", &s.RemovedSequence), text("removedAt", &s.RemovedAt),
		integer("checkedFrom", &s.CheckedFrom), integer("checkedTo", &s.CheckedTo), text("checksum", &s.Checksum),
	}
}

type field struct {
	name string
	get  func() any
	set  func(any) bool
}

func integer(name string, p *int64) field {
	return field{name, func() any { return float64(*p) }, func(v any) bool {
		f, ok := ecma.Finite(v)
		*p = int64(f)
		return ok && f >= 0 && f == math.Trunc(f) && f <= ecma.MaxSafeInteger
	}}
}

func text(name string, p *string) field {
	return field{name, func() any { return *p }, func(v any) bool {
		s, ok := v.(string)
		*p = s
		return ok || v == nil
	}}
}

// columns is the width of a fence sheet. The last ones in use are those of the ring and of Foreign.
const columns = 26

func (s State) cells() [][]any {
	var names, values []any
	for _, f := range s.fields() {
		names, values = append(names, f.name), append(values, f.get())
	}
	var ring []string
	for _, m := range s.ring {
		ring = append(ring, strconv.FormatInt(m.number, 10)+":"+m.token)
	}
	return [][]any{append(names, "ring", "foreign"), append(values, strings.Join(ring, " "), float64(s.Foreign))}
}

// Range returns the A1 range of the fence row and the one that it replaced. Every read of the queue
// includes it.
func Range() string { return grid.Rows(Title, 1, 2, columns) }

// The errors of [Fence.Decode].
var (
	// ErrMissing: there is no fence sheet.
	ErrMissing = errors.New("fence: there is no fence sheet")
	// ErrUnreadable: somebody edited the fence row.
	ErrUnreadable = errors.New("fence: the fence row was edited")
	// ErrCopied: the spreadsheet is a copy of the one that the fence belongs to.
	ErrCopied = errors.New("fence: the spreadsheet is a copy of another one")
	// ErrForeign: a sheet that this package did not make has the fence's title, or a metadata entry
	// that it did not make has an id of the fence.
	ErrForeign = errors.New("fence: its title or id is taken by something else")
)

// Unfit reports whether err is an error of [Fence.Decode]. The read may only have been stale.
func Unfit(err error) bool {
	return errors.Is(err, ErrMissing) || errors.Is(err, ErrUnreadable) || errors.Is(err, ErrCopied) || errors.Is(err, ErrForeign)
}

// Decode reads the fence row from a view of [Range].
func (f *Fence) Decode(view *grid.View) (State, error) {
	tab := view.Tabs[Title]
	if tab == nil {
		return State{}, ErrMissing
	}
	s := State{writer: f.writer}
	fields := s.fields()
	for i, field := range fields {
		if !field.set(tab.At(2, i)) {
			return State{}, ErrUnreadable
		}
	}
	ring, _ := tab.At(2, len(fields)).(string)
	if !s.readRing(ring) {
		return State{}, ErrUnreadable
	}
	if tab.At(2, len(fields)+1) != 0.0 {
		s.Foreign = 1
	}
	if number, moved := tab.At(1, 0).(float64); moved { // A new sheet has a header there, as earlier releases write it.
		s.Doubled = int64(number) != s.Number-1 || tab.At(1, 1) != s.holder(s.Number-1)
	}
	switch {
	case s.Spreadsheet != view.ID:
		return State{}, ErrCopied
	case tab.ID == swapSheet+s.Number:
		s.swap = true
	case tab.ID != sheetID(s):
		return State{}, ErrForeign
	}
	return s, nil
}

// readRing reports whether the ring has no gaps and ends with the number and token of the row
// itself. So an edit of one cell is noticed.
func (s *State) readRing(ring string) bool {
	for entry := range strings.FieldsSeq(ring) {
		number, token, ok := strings.Cut(entry, ":")
		n, err := strconv.ParseInt(number, 10, 64)
		if !ok || err != nil || len(s.ring) > 0 && s.ring[len(s.ring)-1].number != n-1 {
			return false
		}
		s.ring = append(s.ring, mark{n, token})
	}
	return len(s.ring) > 0 && s.ring[len(s.ring)-1] == mark{s.Number, s.Token} && s.BlockFirst <= s.Number+1
}
