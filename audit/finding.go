package audit

import (
	"fmt"

	"github.com/goferry/goferry/failure"
)

// Verdict classifies a [Finding].
type Verdict string

const (
	// Late means that the entry is pending. It is not damage.
	Late Verdict = "late"
	// Missing means that the entry counts as projected but is not in the view.
	Missing Verdict = "missing"
	// Different means that the entry's row differs from what this program would write.
	Different Verdict = "different"
	// Orphaned means that the view has a row without an entry in the source.
	Orphaned Verdict = "orphaned"
)

// Finding is a difference between a view and its source, for one entry.
type Finding[K, ID comparable] struct {
	Key K
	// ID is the entry's ID, or the key if the view is a single object.
	ID ID
	Verdict
	// Mended means that [View.Rebuild] has repaired it.
	Mended bool
	// Err says why Rebuild's repair failed. It is nil if no repair was attempted.
	Err error
}

// String describes the finding. It omits the entry's contents.
func (f Finding[K, ID]) String() string {
	text := fmt.Sprintf("%s: entry %s of key %s", f.Verdict, failure.Quote(f.ID), failure.Quote(f.Key))
	switch {
	case f.Mended:
		text += ", repaired"
	case f.Err != nil:
		text += ", not repaired: " + f.Err.Error()
	}
	return text
}

// summary returns a Summary that counts only this finding.
func (f Finding[K, ID]) summary() (s Summary) {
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

// Summary counts what a run found and repaired.
type Summary struct {
	// Keys and Entries count what was compared, and Failed the keys whose comparison did not
	// finish.
	Keys, Entries, Failed int
	// Late, Missing, Different and Orphaned count the findings by [Verdict].
	Late, Missing, Different, Orphaned int
	// Mended is how many of these were repaired.
	Mended int
	// Trimmed is how many entries could not be compared because their log has trimmed them. They
	// are not included in Entries.
	Trimmed int
}

// Wrong returns how many entries are still damaged. It excludes Late ones.
func (s Summary) Wrong() int { return s.Missing + s.Different + s.Orphaned - s.Mended }

// plus returns the sum of two summaries, field by field.
func (s Summary) plus(other Summary) Summary {
	return Summary{
		Keys:      s.Keys + other.Keys,
		Entries:   s.Entries + other.Entries,
		Failed:    s.Failed + other.Failed,
		Late:      s.Late + other.Late,
		Missing:   s.Missing + other.Missing,
		Different: s.Different + other.Different,
		Orphaned:  s.Orphaned + other.Orphaned,
		Mended:    s.Mended + other.Mended,
		Trimmed:   s.Trimmed + other.Trimmed,
	}
}

// String returns the summary in one line.
func (s Summary) String() string {
	text := fmt.Sprintf("%d keys with %d entries: %d late, %d missing, %d different, %d orphaned",
		s.Keys, s.Entries, s.Late, s.Missing, s.Different, s.Orphaned)

	if s.Mended > 0 {
		text += fmt.Sprintf(", %d repaired", s.Mended)
	}
	if s.Trimmed > 0 {
		text += fmt.Sprintf("; %d trimmed entries not checked", s.Trimmed)
	}
	if s.Failed > 0 {
		text += fmt.Sprintf("; %d keys failed", s.Failed)
	}
	return text
}
