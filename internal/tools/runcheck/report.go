package main

import (
	"bufio"
	"errors"
	"io"
	"regexp"
)

// report is what the output of go test -v says.
type report struct {
	packages []testedPackage
	failed   bool
}

type testedPackage struct {
	path    string
	started []string // The names of its tests and subtests.
}

var (
	// The line of a test that starts follows any output that did not end in a newline.
	startLine = regexp.MustCompile(`=== RUN   (\S+)\n$`)
	// This is the last line of each package. go test does not interleave the output of packages.
	resultLine = regexp.MustCompile(`^(ok  |FAIL|\?   )\t(\S+)`)

	headingLine = regexp.MustCompile(`^=== (RUN|PAUSE|CONT|NAME) `)
	passedLine  = regexp.MustCompile(`^ *--- PASS: `)
)

// readReport reads the output of go test -v, and prints it as the package comment says.
func readReport(in io.Reader, out io.Writer, verbose bool) (report, error) {
	var (
		r       report
		started []string // In the current package.
		held    []string // Its lines so far, unless verbose is set.
	)

	lines := bufio.NewReader(in)
	for {
		line, err := lines.ReadString('\n')
		if verbose {
			io.WriteString(out, line)
		} else {
			held = append(held, line)
		}

		if start := startLine.FindStringSubmatch(line); start != nil {
			started = append(started, start[1])
		}

		if result := resultLine.FindStringSubmatch(line); result != nil {
			if result[1] == "FAIL" {
				r.failed = true
			} else if !verbose {
				held = []string{line}
			}
			printHeld(out, held)

			r.packages = append(r.packages, testedPackage{path: result[2], started: started})
			started, held = nil, nil
		}

		if err != nil {
			printHeld(out, held)
			if errors.Is(err, io.EOF) {
				return r, nil
			}
			return r, err
		}
	}
}

// printHeld leaves out the lines that only -v has added: those of passed tests, and headings without output below them.
func printHeld(out io.Writer, lines []string) {
	heading := ""
	for _, line := range lines {
		switch {
		case headingLine.MatchString(line):
			heading = line
		case passedLine.MatchString(line):
			heading = ""
		default:
			io.WriteString(out, heading+line)
			heading = ""
		}
	}
}
