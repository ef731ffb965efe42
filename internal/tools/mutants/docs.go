package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The generated parts of the documentation begin below these headings. They end with the page, or
// where the part begins that make sim writes.
const (
	lawsPage   = "docs/laws.md"
	lawsBegin  = "## Tests and mutants\n"
	tablesPage = "docs/verification-tables.md"
	rulesBegin = "## Rules switched off\n"
	rulesEnd   = "## What was explored\n"
)

// law is a row of the table in docs/laws.md, with links to its tests and mutants.
type law struct {
	number, name   string
	tests, mutants []string
}

// documents returns the new text of the pages with generated parts, by their paths.
func documents(root string, mutants []mutant) (map[string]string, error) {
	pages := map[string]string{lawsPage: "", tablesPage: ""}
	for page := range pages {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			return nil, err
		}
		pages[page] = string(text)
	}
	laws, err := lawsOf(root, pages[lawsPage], mutants)
	if err != nil {
		return nil, err
	}
	head, _, _ := strings.Cut(pages[lawsPage], lawsBegin)
	pages[lawsPage] = head + lawsBegin + lawList(laws)
	head, rest, _ := strings.Cut(pages[tablesPage], rulesBegin)
	_, tail, _ := strings.Cut(rest, rulesEnd)
	pages[tablesPage] = head + rulesBegin + table(mutants) + "\n" + rulesEnd + tail
	return pages, nil
}

func writeDocuments(root string, mutants []mutant) error {
	pages, err := documents(root, mutants)
	for page, text := range pages {
		if err := os.WriteFile(filepath.Join(root, page), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return err
}

// lawsOf returns the laws of the page. It fails if a law has no test or no mutant, or if a mutant
// has no law.
func lawsOf(root, page string, mutants []mutant) ([]*law, error) {
	var laws []*law
	byNumber := map[string]*law{}
	for _, row := range regexp.MustCompile(`(?m)^\| (L\d+) \| ([^|]+) \|`).FindAllStringSubmatch(page, -1) {
		l := &law{number: row[1], name: row[2]}
		laws, byNumber[l.number] = append(laws, l), l
	}
	for _, m := range mutants {
		l := byNumber[m.law]
		if l == nil {
			return nil, fmt.Errorf("%s: its law is %q, which %s does not have", m.name, m.law, lawsPage)
		}
		l.mutants = append(l.mutants, "`"+m.name+"`")
	}
	err := eachTest(root, func(file, test string, numbers []string) {
		for _, number := range numbers {
			if l := byNumber[number]; l != nil {
				l.tests = append(l.tests, fmt.Sprintf("[%s](../%s)", test, file))
			}
		}
	})
	for _, l := range laws {
		if len(l.tests) == 0 || len(l.mutants) == 0 {
			return nil, fmt.Errorf("%s has %d tests and %d mutants, and needs one of each", l.number, len(l.tests), len(l.mutants))
		}
	}
	return laws, err
}

var lawNumber = regexp.MustCompile(`\bL\d+\b`)

// eachTest calls f for each test under root, with the laws that its name (as in TestL1L2Rule) or
// its comment has.
func eachTest(root string, f func(file, test string, laws []string)) error {
	return fs.WalkDir(os.DirFS(root), ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, "_test.go") {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, file), nil, parser.ParseComments)
		if err != nil {
			return err
		}
		for _, decl := range parsed.Decls {
			test, ok := decl.(*ast.FuncDecl)
			if !ok || !strings.HasPrefix(test.Name.Name, "Test") {
				continue
			}
			laws := regexp.MustCompile(`L\d+`).FindAllString(test.Name.Name, -1)
			laws = append(laws, lawNumber.FindAllString(test.Doc.Text(), -1)...)
			slices.Sort(laws)
			f(file, test.Name.Name, slices.Compact(laws))
		}
		return nil
	})
}

func lawList(laws []*law) string {
	var b strings.Builder
	b.WriteString("\nWritten by `go -C internal/tools run ./mutants -docs`. What each mutant switches off stands in [Verification in tables](verification-tables.md).\n")
	for _, l := range laws {
		fmt.Fprintf(&b, "\n**%s, %s**\n\n", l.number, l.name)
		fmt.Fprintf(&b, "- Tests: %s\n- Mutants: %s\n", strings.Join(l.tests, ", "), strings.Join(l.mutants, ", "))
	}
	return b.String()
}

// table returns the table of mutants: what each switches off, and which test notices it.
func table(mutants []mutant) string {
	var b strings.Builder
	b.WriteString("\n| mutant | law | the rule that is switched off | what notices |\n| --- | --- | --- | --- |\n")
	for _, m := range mutants {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", m.name, m.law, m.what, m.says)
	}
	return b.String()
}
