package main

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/csvfile"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

const (
	taskCells  = 19        // of a row of the queue
	batchBytes = 1_700_000 // of one write
)

// plan is the transactions that bring a table in line with a file, all of them validated.
type plan struct {
	batches            [][]sheets.Transaction
	changed, unchanged int
	padded             int               // the first line that writes text with spaces around it, 0 for none
	missing            int               // the first line that writes text such as NA, 0 for none
	total              int               // the line of a new row that looks like a sum, 0 for none
	asText             map[string]string // by column: a warning about the first value that is kept as text
}

// warn reports what is imported as it stands, but may not be meant that way.
func (p plan) warn(w io.Writer) {
	if p.padded > 0 {
		fmt.Fprintf(w, "warning: spaces around text are kept, first in line %d; -trim removes them\n", p.padded)
	}
	if p.missing > 0 {
		fmt.Fprintf(w, "warning: text such as NA or NULL is kept, first in line %d; -missing reads it as a blank\n", p.missing)
	}
	for _, column := range slices.Sorted(maps.Keys(p.asText)) {
		fmt.Fprintf(w, "warning: %s\n", p.asText[column])
	}
	if p.total > 0 {
		fmt.Fprintf(w, "warning: line %d looks like a total, and is imported as a row\n", p.total)
	}
}

// planner makes a plan, record by record.
type planner struct {
	plan
	table  sheets.Table
	file   *csvfile.File
	parser *csvfile.Parser
	run    string
	stored map[string]sheets.Row // by key
	lines  map[string]int        // where the file has each key
	limit  int                   // cells that the spreadsheet is sure to hold
	free   int                   // those of them that are left
	size   int                   // bytes of the last batch
}

func newPlan(table sheets.Table, rows []sheets.Row, file *csvfile.File, usedCells int) (_ plan, err error) {
	limit := grid.CellLimit(usedCells)
	p := planner{
		plan: plan{asText: map[string]string{}}, table: table, file: file, run: "import-" + rand.Text()[:8],
		stored: map[string]sheets.Row{}, lines: map[string]int{}, limit: limit, free: max(0, limit-usedCells),
	}
	for _, row := range rows {
		key, _ := ecma.String(row[table.Key])
		p.stored[key] = row
	}
	if err := p.checkLength(); err != nil {
		return plan{}, err
	}
	if p.parser, err = csvfile.NewParser(file, rows); err != nil {
		return plan{}, err
	}
	for r := range file.Records() { // checkLength has seen the errors.
		if err := p.add(r); err != nil {
			return plan{}, err
		}
	}
	return p.plan, nil
}

// insertCells is what a new row takes in the queue, the canonical sheet and the visible sheet.
func (p *planner) insertCells() int { return taskCells + 2*len(p.table.Columns) + 1 }

// checkLength rejects a file with too many rows before any memory is spent on them.
func (p *planner) checkLength() error {
	left := len(p.stored) + p.free/p.insertCells()
	for r, err := range p.file.Records() {
		if err != nil {
			return err
		}
		if left--; left < 0 {
			return p.full(r)
		}
	}
	return nil
}

func (p *planner) full(r csvfile.Record) error {
	return fmt.Errorf("line %d: the file does not fit: the spreadsheet is only known to hold %d cells, and each new row takes %d until cleanup frees %d of them",
		r.Line, p.limit, p.insertCells(), taskCells)
}

func (p *planner) add(r csvfile.Record) error {
	old, err := p.find(r)
	if err != nil {
		return err
	}
	row := sheets.Row{}
	for i, name := range p.file.Columns {
		if name == "" {
			continue
		}
		cell, err := p.parser.Cell(r, i, old[name])
		if err != nil {
			return err
		}
		if cell != old[name] {
			row[name] = payload(cell)
		}
		if p.asText[name] == "" {
			if t := p.parser.KeptAsText(r, i, cell); t != "" {
				p.asText[name] = fmt.Sprintf("line %d, column %q looks like a %s, but is stored as text; -type %q converts it", r.Line, name, t, name+"="+string(t))
			}
		}
		if text, _ := row[name].(string); text != strings.TrimSpace(text) {
			p.padded = cmp.Or(p.padded, r.Line)
		}
		if row[name] != nil && p.file.MayBeMissing(r, i) {
			p.missing = cmp.Or(p.missing, r.Line)
		}
	}
	if len(row) == 0 {
		p.unchanged++
		return nil
	}
	return p.queue(r, old, row)
}

// find returns the stored row with the key of a record, nil if there is none.
func (p *planner) find(r csvfile.Record) (sheets.Row, error) {
	cell, err := p.parser.Cell(r, p.file.Key, p.stored[r.Fields[p.file.Key]][p.table.Key])
	key, _ := ecma.String(cell)
	switch {
	case err != nil:
		return nil, err
	case key == "":
		return nil, fmt.Errorf("line %d: the key, column %q, is blank", r.Line, p.table.Key)
	case p.lines[key] > 0:
		return nil, fmt.Errorf("line %d has the same key as line %d", r.Line, p.lines[key])
	case p.stored[key] == nil && p.stored[strings.TrimSpace(key)] != nil:
		return nil, fmt.Errorf("line %d, column %q: the key differs from one in the table only by surrounding spaces", r.Line, p.table.Key)
	}
	if p.stored[key] == nil && slices.Contains([]string{"total", "grand total", "sum"}, strings.ToLower(key)) {
		p.total = r.Line
	}
	p.lines[key] = r.Line
	return p.stored[key], nil
}

// payload keeps the exponent of a huge number, which the queue would take for a rounded integer.
func payload(cell any) any {
	if _, isNumber := cell.(float64); isNumber {
		return json.Number(csvfile.Format(cell))
	}
	return cell
}

// queue adds the transaction that writes the changed fields of a row.
func (p *planner) queue(r csvfile.Record, old, row sheets.Row) error {
	tx := sheets.Transaction{ID: fmt.Sprintf("%s-%d", p.run, r.Line)}
	version, _ := old[versionHeader].(float64)
	row[versionHeader] = version + 1
	if old == nil {
		if err := p.parser.CheckInsert(r); err != nil {
			return err
		}
		tx.Tasks = []sheets.Task{sheets.Insert(tx.ID+"/1", p.table.Name, p.table.Key, row)}
		p.free -= p.insertCells()
	} else {
		row[p.table.Key] = cmp.Or(row[p.table.Key], payload(old[p.table.Key]))
		tx.Tasks = []sheets.Task{sheets.Update(tx.ID+"/1", p.table.Name, p.table.Key, version, row)}
		p.free -= taskCells
	}
	size, err := tx.Validate()
	if invalid, ok := errors.AsType[*sheets.Error](err); ok {
		return fmt.Errorf("line %d cannot be stored: %s", r.Line, invalid.Detail)
	}
	if p.free < 0 {
		return p.full(r)
	}
	if p.size += size; p.size > batchBytes || p.changed == 0 {
		p.batches, p.size = append(p.batches, nil), size
	}
	last := &p.batches[len(p.batches)-1]
	*last = append(*last, tx)
	p.changed++
	return nil
}
