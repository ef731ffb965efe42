package picture

import (
	"fmt"
	"strings"
	"text/tabwriter"
)

// Text returns a history as a table of text: a line with the names of the columns, then a numbered
// line for each step.
func Text(columns []string, steps [][]string) string {
	var table, trimmed strings.Builder
	tw := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintf(tw, "#\t%s\n", strings.Join(columns, "\t"))
	for i, cells := range steps {
		fmt.Fprintf(tw, "%d\t%s\n", i+1, strings.Join(cells, "\t"))
	}
	tw.Flush() // To a Builder, which never fails.
	for line := range strings.Lines(table.String()) {
		trimmed.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	return trimmed.String()
}
