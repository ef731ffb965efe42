package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Tables collects cells for one or more tables. Tables, rows and columns keep the order in which
// they first appear. The zero value is empty.
type Tables struct {
	names []string
	cells []cell
}

type cell struct{ table, row, column, text string }

// Row is a row of a table.
type Row struct {
	tables      *Tables
	table, name string
}

// Row returns the row with a name, in the table whose first column has the heading table.
func (t *Tables) Row(table, name string) Row {
	if !slices.Contains(t.names, table) {
		t.names = append(t.names, table)
	}
	return Row{t, table, name}
}

// Set fills a cell with value, as [fmt.Sprint] prints it.
func (r Row) Set(column string, value any) {
	r.tables.cells = append(r.tables.cells, cell{r.table, r.name, column, fmt.Sprint(value)})
}

// String returns the tables in Markdown. A cell that was not set has a dash.
func (t *Tables) String() string {
	var tables []string
	for _, table := range t.names {
		cells := slices.DeleteFunc(slices.Clone(t.cells), func(c cell) bool { return c.table != table })
		texts := map[[2]string]string{}
		for _, c := range cells {
			texts[[2]string{c.row, c.column}] = c.text
		}
		columns := distinct(cells, func(c cell) string { return c.column })
		var rows [][]string
		for _, name := range distinct(cells, func(c cell) string { return c.row }) {
			row := []string{name}
			for _, column := range columns {
				row = append(row, cmp.Or(texts[[2]string{name, column}], "-"))
			}
			rows = append(rows, row)
		}
		if rows != nil {
			tables = append(tables, Table(append([]string{table}, columns...), rows))
		}
	}
	return strings.Join(tables, "\n")
}

func distinct(cells []cell, name func(cell) string) (names []string) {
	for _, c := range cells {
		if !slices.Contains(names, name(c)) {
			names = append(names, name(c))
		}
	}
	return names
}
