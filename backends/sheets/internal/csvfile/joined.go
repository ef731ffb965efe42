package csvfile

import (
	"fmt"
	"slices"
)

// headerNames has what a header of the file may be expected to say. All names are folded.
type headerNames struct {
	key    string
	others []string        // of the header's other fields
	known  map[string]bool // those, the key and the columns of the table
}

func (f *File) headerNames() headerNames {
	names := headerNames{key: foldField(f.header.Fields[f.Key]), known: map[string]bool{}}
	for _, field := range f.header.Fields {
		name := foldField(field)
		names.known[name] = true
		if name != names.key && name != "" {
			names.others = append(names.others, name)
		}
	}
	for _, column := range f.table {
		names.known[fold(column)] = true
	}

	delete(names.known, "")
	return names
}

func foldField(field string) string {
	text, _ := unescape(field)
	return fold(text)
}

// checkNotHeader returns an error if r is the header of a file that was appended. The rows below that header would go
// into the wrong columns.
func (f *File) checkNotHeader(r Record) error {
	switch {
	case len(f.Columns) > 1 && slices.Equal(r.Fields, f.header.Fields), f.namesAllColumns(r):
		return fmt.Errorf("line %d repeats the header; import joined files one by one", r.Line)
	case f.resemblesHeader(r), f.hasHeaderOfKey(r):
		return fmt.Errorf("line %d looks like a second header with other columns; import joined files one by one, "+
			"or set -one-header if the line is data", r.Line)
	}
	return nil
}

// hasHeaderOfKey reports whether the key of r is spelled exactly as its header. That is the only sign of id,phone below id,city.
func (f *File) hasHeaderOfKey(r Record) bool {
	if f.opts.OneHeader || len(f.names.others) == 0 || f.Key >= len(r.Fields) {
		return false
	}
	return r.Fields[f.Key] == f.header.Fields[f.Key]
}

// checkTitles returns an error if the rows above the header are a short file of their own. That happens if a file with
// more columns was appended, because [Open] then takes the second header. The last title is exempt: it has no rows
// below it that would be lost, and some programs write a row of labels there.
func (f *File) checkTitles(text string) error {
	titles := scanner{rest: text, delimiter: f.body.delimiter[:1], line: 1}
	for range f.Skipped - 1 {
		title, _ := titles.next() // Open has seen the errors.
		if f.resemblesHeader(title) {
			return fmt.Errorf("line %d looks like a header with other columns than line %d; import joined files one by one, "+
				"or set -one-header to skip the lines above line %[2]d", title.Line, f.header.Line)
		}
	}
	return nil
}

// resemblesHeader reports whether r is likely to be a header in which columns were added, removed, renamed or moved.
// One name is not enough for that, because it may well be a value, as ID is the code of Idaho.
func (f *File) resemblesHeader(r Record) bool {
	if f.opts.OneHeader {
		return false
	}

	var found []string
	keyIsName := false
	for i, field := range r.Fields {
		name := foldField(field)
		if !f.names.known[name] {
			continue
		}
		keyIsName = keyIsName || i == f.Key
		if !slices.Contains(found, name) {
			found = append(found, name)
		}
	}

	switch {
	case len(found) < 2:
		return false
	case keyIsName:
		return true
	case slices.Contains(found, f.names.key):
		// The key has moved, or a row with an ordinary key mentions it.
		return len(found) > 2 || slices.Contains(r.Fields, f.header.Fields[f.Key])
	}

	// The key was renamed, if all other names are there. Some of them are not enough, because the export of a survey
	// repeats a column's name for each box that was ticked.
	isAbsent := func(name string) bool { return !slices.Contains(found, name) }
	return !slices.ContainsFunc(f.names.others, isAbsent)
}
