package csvfile

import (
	"errors"
	"fmt"
	"strings"
)

const (
	// maxFields is the number of columns that a sheet can have.
	maxFields = 18_278
	// maxFieldBytes is more than the longest text that a cell holds.
	maxFieldBytes = 200_000
)

// scanner splits text into records. encoding/csv does not do here: it turns \r\n inside a value into
// \n, does not end lines at \r, and allocates without bound for one long line.
type scanner struct {
	rest      string
	delimiter string
	line      int
}

// next returns the next record that is not empty. Its Fields are nil at the end of the text.
func (s *scanner) next() (Record, error) {
	var fields []string
	for s.rest != "" {
		s.rest = strings.TrimLeft(s.rest, bom) // Files that were joined have a mark each.
		line, empty := s.line, true
		fields = fields[:0]
		var quoted []int
		bare := false
		for more := true; more; s.rest, more = s.cutDelimiter(s.rest) {
			hasQuotes := strings.HasPrefix(s.rest, `"`)
			field, err := s.field()
			if hasQuotes && !needsQuotes(field) {
				quoted = append(quoted, len(fields))
			}
			bare = bare || !hasQuotes && !blank(field)
			switch {
			case len(field) > maxFieldBytes:
				err = errors.New("the value is longer than a cell holds")
			case len(fields) == maxFields:
				err = errors.New("a sheet cannot have so many columns")
			}
			if err != nil {
				return Record{}, fmt.Errorf("line %d, field %d: %w", line, len(fields)+1, err)
			}
			fields, empty = append(fields, field), empty && blank(field)
		}
		s.rest = strings.TrimPrefix(strings.TrimPrefix(s.rest, "\r"), "\n")
		if s.line++; !empty {
			return Record{line, fields, quoted, bare}, nil
		}
	}
	return Record{}, nil
}

// cutDelimiter removes a leading delimiter. The space of a padded one may be missing before a quote.
func (s *scanner) cutDelimiter(text string) (rest string, found bool) {
	if len(text) > 1 && text[0] == s.delimiter[0] && text[1] == '"' {
		return text[1:], true
	}
	return strings.CutPrefix(text, s.delimiter)
}

// field consumes a field, up to the delimiter or the end of the line.
func (s *scanner) field() (string, error) {
	if strings.HasPrefix(s.rest, `"`) {
		return s.quoted()
	}
	return s.bare(), nil
}

func (s *scanner) bare() (field string) {
	end := 0
	for end < len(s.rest) && s.rest[end] != '\r' && s.rest[end] != '\n' {
		if _, found := s.cutDelimiter(s.rest[end:]); found {
			break
		}
		end++
	}
	field, s.rest = s.rest[:end], s.rest[end:]
	return field
}

func (s *scanner) quoted() (string, error) {
	end := 0
	for strings.HasPrefix(s.rest[end:], `"`) { // A doubled quote closes one part and opens the next.
		n := strings.IndexByte(s.rest[end+1:], '"')
		if n < 0 {
			return "", errors.New("the quote is not closed")
		}
		end += n + 2
	}
	field := s.rest[1 : end-1]
	s.line += lineEnds(field)
	if s.rest = s.rest[end:]; !blank(s.bare()) {
		return "", errors.New("text follows the closing quote; a quote inside a value must be doubled")
	}
	return strings.ReplaceAll(field, `""`, `"`), nil
}

func lineEnds(text string) int {
	return strings.Count(text, "\n") + strings.Count(text, "\r") - strings.Count(text, "\r\n")
}
