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
// because its metadata entries make the batches of late writers fail. Readers need only Title.
const (
	Title     = "_typed_sheets_fence"
	PrevTitle = "_typed_sheets_fence_prev"
)

// ringSize is how many of the last commits a fence row remembers.
const ringSize = 64

// State is a fence row: the number and token of the last commit, and what the queue stores with
// them. It is not changed once it is made.
type State struct {
	Number int64  // of the last commit, 0 before the first
	Token  string // of the last commit
	Epoch  int64  // counts the fence sheets, from 1
	// BlockStart is the metadata id that belongs to commit BlockFirst. The next commits have the
	// next ids.
	BlockStart, BlockFirst int64
	Spreadsheet            string // the id of the spreadsheet, which shows whether it was copied

	Head, Tail int64 // the first row of an open transaction, and the last row, of the queue
	Counter    int64 // the last sequence number that was assigned
	Layout     int64 // changes whenever rows of the queue move, or terminal rows are reopened
	// Counts are the numbers of rows of the queue by status: pending, processing, done, failed.
	Counts   [4]int64
	Tampered int64 // how many manual edits of internal sheets were detected
	// RemovedSequence is the highest sequence number that cleanup has removed, and RemovedAt is when.
	RemovedSequence int64
	RemovedAt       string

	// CheckedFrom and CheckedTo are the first and the last queue row that Checksum covers, 0 if none.
	CheckedFrom, CheckedTo int64
	Checksum               string
	// Foreign is 1 while the queue may have open rows that no commit has written.
	Foreign int64
	// Doubled means that this row did not replace the row of its predecessor: see [ErrDoubled].
	Doubled bool

	swap   bool        // The row is on the sheet of a swap fence: see swapSheet.
	ring   []ringEntry // the last commits, oldest first
	writer string      // the token prefix of the Fence that made this value
}

// ringEntry is a recent commit that a fence row remembers.
type ringEntry struct {
	number int64
	token  string
}

// Next returns the state of the commit after s, with a new token.
func (s State) Next() State {
	next := s
	next.Number++
	next.Token = newToken(s.writer)
	next.ring = append(slices.Clone(s.ring[max(0, len(s.ring)-ringSize+1):]), ringEntry{next.Number, next.Token})
	next.CheckedFrom = 0
	next.CheckedTo = 0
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
	return slices.Contains(s.ring, ringEntry{number, token})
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

// Others returns the other writers that made the commits after number, once per commit, as far as s remembers them.
// A writer is identified by the prefix of its tokens.
func (s State) Others(number int64) []string {
	var others []string
	for _, m := range s.ring {
		writer := m.token[:min(writerSize, len(m.token))]
		if m.number > number && writer != s.writer {
			others = append(others, writer)
		}
	}
	return others
}

// A token has tokenSize characters. The first writerSize of them are the same in all tokens of a writer.
const (
	writerSize = 4
	tokenSize  = 12
)

// newToken returns a random token of a writer.
func newToken(writer string) string { return (writer + rand.Text())[:tokenSize] }

// sum returns the checksum of the number, token, head, tail and counter of s, and of cells. It is part of the format.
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

// field is a column of the fence row, bound to a field of a State.
type field struct {
	name string
	get  func() any     // returns the value of the cell
	set  func(any) bool // sets the field from a cell, and reports whether the cell is valid
}

// integer returns a column that holds a non-negative integer.
func integer(name string, p *int64) field {
	return field{name, func() any { return float64(*p) }, func(v any) bool {
		f, ok := ecma.Finite(v)
		*p = int64(f)
		return ok && f >= 0 && f == math.Trunc(f) && f <= ecma.MaxSafeInteger
	}}
}

// text returns a column that holds a string. A blank cell is the empty string.
func text(name string, p *string) field {
	return field{name, func() any { return *p }, func(v any) bool {
		s, ok := v.(string)
		*p = s
		return ok || v == nil
	}}
}

// columns is the width of a fence sheet. The last ones in use are those of the ring and of Foreign.
const columns = 26

// cells returns two rows: the header of a fence sheet, and the fence row s.
func (s State) cells() [][]any {
	var names, values []any
	for _, f := range s.fields() {
		names = append(names, f.name)
		values = append(values, f.get())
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

// Unfit reports whether err is an error of [Fence.Decode]. A stale read can cause such an error too.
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
		valid := field.set(tab.At(2, i))
		if !valid {
			return State{}, ErrUnreadable
		}
	}

	ring, _ := tab.At(2, len(fields)).(string)
	valid := s.readRing(ring)
	if !valid {
		return State{}, ErrUnreadable
	}

	if tab.At(2, len(fields)+1) != 0.0 { // A blank cell counts as 1 too.
		s.Foreign = 1
	}

	// Row 1 is the fence row that the last commit has replaced. It must be that of the commit's predecessor.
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

// readRing parses the cell of the ring into s.ring. It reports whether the ring has no gaps and ends with the
// number and token of the row itself, so that an edit of any one of these cells is detected.
func (s *State) readRing(ring string) bool {
	for entry := range strings.FieldsSeq(ring) {
		number, token, ok := strings.Cut(entry, ":")
		n, err := strconv.ParseInt(number, 10, 64)
		if !ok || err != nil || len(s.ring) > 0 && s.ring[len(s.ring)-1].number != n-1 {
			return false
		}
		s.ring = append(s.ring, ringEntry{n, token})
	}
	return len(s.ring) > 0 && s.ring[len(s.ring)-1] == ringEntry{s.Number, s.Token} && s.BlockFirst <= s.Number+1
}
