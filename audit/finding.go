package audit

import (
	"fmt"

	"github.com/goferry/goferry/failure"
)

// Verdict is what is the matter with an entry.
type Verdict string

const (
	// Late means that the view does not show the entry yet. It is pending, and nothing is wrong.
	Late Verdict = "late"
	// Missing means that the view should show the entry, and does not.
	Missing Verdict = "missing"
	// Different means that the view shows the entry otherwise than this program would.
	Different Verdict = "different"
	// Orphaned means that the view shows what the source does not have.
	Orphaned Verdict = "orphaned"
)

// Finding is an entry that is not in the view as it should be.
type Finding[K, ID comparable] struct {
	Key K
	// ID is the identity of the entry. For a view of one object it is the key.
	ID ID
	Verdict
	// Mended says that [View.Rebuild] has mended it.
	Mended bool
	// Err is why Rebuild has not mended it although it may. It is nil for what it leaves as it is.
	Err error
}

// String returns the finding without what the entry says.
func (f Finding[K, ID]) String() string {
	text := fmt.Sprintf("%s: entry %s of key %s", f.Verdict, failure.Quote(f.ID), failure.Quote(f.Key))
	switch {
	case f.Mended:
		text += ", mended"
	case f.Err != nil:
		text += ", not mended: " + f.Err.Error()
	}
	return text
}

func (f Finding[K, ID]) count() (s Summary) {
	switch f.Verdict {
	case Late:
		s.Late++
	case Missing:
		s.Missing++
	case Different:
		s.Different++
	case Orphaned:
		s.Orphaned++
	}
	if f.Mended {
		s.Mended++
	}
	return s
}

// Summary says what a run has seen and done.
type Summary struct {
	// Keys and Entries are how many were compared, and Failed how many keys were not, or not to the
	// end.
	Keys, Entries, Failed int
	// Late, Missing, Different and Orphaned are how many entries were found to be so.
	Late, Missing, Different, Orphaned int
	// Mended is how many of these are as they should be now.
	Mended int
	// Trimmed is how many entries could not be compared because their log has trimmed them. They
	// are not included in Entries.
	Trimmed int
}

// Wrong returns how many entries are still wrong. Those that are late are not.
func (s Summary) Wrong() int { return s.Missing + s.Different + s.Orphaned - s.Mended }

func (s Summary) plus(t Summary) Summary {
	return Summary{
		s.Keys + t.Keys, s.Entries + t.Entries, s.Failed + t.Failed,
		s.Late + t.Late, s.Missing + t.Missing, s.Different + t.Different, s.Orphaned + t.Orphaned,
		s.Mended + t.Mended, s.Trimmed + t.Trimmed,
	}
}

// String returns the summary in one line.
func (s Summary) String() string {
	text := fmt.Sprintf("%d keys with %d entries: %d late, %d missing, %d different, %d orphaned", s.Keys, s.Entries, s.Late, s.Missing, s.Different, s.Orphaned)
	if s.Mended > 0 {
		text += fmt.Sprintf(", %d mended", s.Mended)
	}
	if s.Trimmed > 0 {
		text += fmt.Sprintf("; %d trimmed entries not checked", s.Trimmed)
	}
	if s.Failed > 0 {
		text += fmt.Sprintf("; %d keys failed", s.Failed)
	}
	return text
}
