package sheets

import (
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// doubts says which parts of a visible sheet may differ from their stamps without a person's edit.
type doubts struct {
	written map[string]bool // the key digests of the rows that unverified writes were to change
	hit     map[int]bool    // the rows that such a write has reached in the wrong place
	// belowError has, by header and row, the blank cells below a formula that fails, and its error. It
	// may be an array formula that used to fill them.
	belowError map[string]map[int]grid.ErrorValue
}

func findDoubts(log syncLog, canonical, visible *table, editable []string) doubts {
	d := doubts{written: map[string]bool{}, hit: map[int]bool{}, belowError: map[string]map[int]grid.ErrorValue{}}
	for _, name := range editable {
		d.belowError[name] = blanksBelowErrors(visible, name)
	}
	if log.Write == 0 {
		return d
	}
	known := map[string]bool{}
	for _, key := range log.Keys {
		d.written[key], known[key] = true, true
	}
	for _, t := range []*table{canonical, visible} {
		for key := range t.rows {
			known[digest(key)] = true
		}
	}
	_, versioned := visible.columns[versionHeader]
	for at, last := 2, visible.tab.Last(); at <= last; at++ {
		key, _ := ecma.String(visible.at(at, visible.keyHeader))
		for c, v := range visible.tab.Row(at, visible.tab.Width(at)) {
			text, _ := v.(string)
			switch stamp := parseStamp(v); {
			case strings.HasPrefix(text, noteRejected), strings.HasPrefix(text, noteRestored):
				d.hit[at] = d.hit[at] || c != visible.columns[noteHeader]
			case stamp == "":
			case c != visible.columns[stampHeader]:
				d.hit[at] = d.hit[at] || known[stamp.part(0)]
			case !stamp.of(key):
				d.hit[at] = d.hit[at] || log.Many || d.written[stamp.part(0)]
			case versioned && d.written[stamp.part(0)]: // The stamp has arrived, but has the version?
				d.hit[at] = d.hit[at] || stamp.part(1) != digest(visible.at(at, versionHeader))
			}
		}
	}
	return d
}

func blanksBelowErrors(t *table, header string) map[int]grid.ErrorValue {
	blanks := map[int]grid.ErrorValue{}
	var above any
	for at := 1; at <= t.last; at++ {
		if v := t.at(at, header); v != nil {
			above = v
		} else if failed, ok := above.(grid.ErrorValue); ok {
			blanks[at] = failed
		}
	}
	return blanks
}
