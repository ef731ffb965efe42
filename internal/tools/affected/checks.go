package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// table is the path of the list of checks, relative to the root.
const table = ".ci/checks"

// kinds are the values of the table's second column.
var kinds = []string{"first", "check", "background", "long", "all"}

// A check is a line of the table.
type check struct {
	target  string
	kind    string
	minutes int
	inputs  []string // Only long checks have inputs.
}

func readChecks(root string) ([]check, error) {
	text, err := os.ReadFile(filepath.Join(root, table))
	if err != nil {
		return nil, err
	}

	var checks []check
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		c, err := parseCheck(fields)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", table, i+1, err)
		}
		checks = append(checks, c)
	}
	return checks, nil
}

func parseCheck(fields []string) (check, error) {
	if len(fields) < 3 {
		return check{}, fmt.Errorf("%s needs a kind and a budget", fields[0])
	}

	minutes, err := strconv.Atoi(fields[2])
	c := check{target: fields[0], kind: fields[1], minutes: minutes, inputs: fields[3:]}

	switch {
	case err != nil || minutes < 1:
		return c, fmt.Errorf("the budget of %s is %q, which is not a number of minutes", c.target, fields[2])
	case !slices.Contains(kinds, c.kind):
		return c, fmt.Errorf("the kind of %s is %q, which is not one of %q", c.target, c.kind, kinds)
	case c.kind == "long" && len(c.inputs) == 0:
		return c, fmt.Errorf("%s is a long check, and needs inputs", c.target)
	case c.kind != "long" && len(c.inputs) > 0:
		return c, fmt.Errorf("%s has inputs, and is not a long check", c.target)
	}
	return c, nil
}
