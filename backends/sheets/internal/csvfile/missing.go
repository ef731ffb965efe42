package csvfile

import (
	"errors"
	"fmt"
	"slices"
)

// missingMarks are what R and databases write for a missing value. Each can also be text: NA is the code of Namibia.
var missingMarks = []string{"NA", "NULL", `\N`}

// MayBeMissing reports whether field i of a record is a usual mark of a missing value, although the options name none.
func (f *File) MayBeMissing(r Record, i int) bool {
	return len(f.opts.Missing) == 0 && slices.Contains(missingMarks, r.Fields[i]) && !slices.Contains(r.quoted, i)
}

// quotesHeader reports whether the header has quotes without needing them. A program that writes those, as R does,
// quotes all text, so a mark without quotes is unlikely to be text.
func (f *File) quotesHeader() bool { return len(f.header.quoted) > 0 }

func missingError(mark, column string, mayBeText bool) error {
	err := fmt.Errorf(`the value may stand for a missing one; to read it as a blank, set -missing "%s"`, mark)
	if mayBeText {
		return fmt.Errorf("%w; to store it as text, set -type %q", err, column+"=text")
	}
	return err
}

// hasQuotedMark reports whether field i of a record would be missing if it had no quotes, and the options do not say
// what those mean.
func (f *File) hasQuotedMark(r Record, i int) bool {
	return f.opts.QuotedMissing == "" && slices.Contains(f.opts.Missing, r.Fields[i]) && slices.Contains(r.quoted, i)
}

// quotesEveryField reports whether all values below the header have quotes. A quoted mark is then ambiguous. Some
// programs quote everything, even a missing value. But R writes the same for a table of text in which nothing is
// missing, and its "NA" is Namibia.
func (f *File) quotesEveryField() bool {
	for r := range f.Records() {
		if r.bare {
			return false
		}
	}
	return true
}

var errQuotedMark = errors.New("the value is one that -missing names, but it has quotes; " +
	"set -quoted-missing blank to read it as a blank, or -quoted-missing text if it is text")
