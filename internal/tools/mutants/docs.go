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

// The generated table lies between two headings of tablesPage.
const (
	lawsPage   = "docs/dev/laws.md"
	tablesPage = "sim/verification-tables.md"
	tableBegin = "## Tests and mutants\n"
	tableEnd   = "## What was explored\n"
)

// law is a row of docs/dev/laws.md, with links to its tests and the names of its mutants.
type law struct {
	number         string
	tests, mutants []string
}

// document returns the up-to-date text of tablesPage.
func document(root string, mutants []mutant) (string, error) {
	definitions, err := os.ReadFile(filepath.Join(root, lawsPage))
	if err != nil {
		return "", err
	}
	laws, err := lawsOf(root, string(definitions), mutants)
	if err != nil {
		return "", err
	}
	page, err := os.ReadFile(filepath.Join(root, tablesPage))
	if err != nil {
		return "", err
	}
	head, rest, _ := strings.Cut(string(page), tableBegin)
	_, tail, found := strings.Cut(rest, tableEnd)
	if !found {
		return "", fmt.Errorf("%s needs the headings %q and %q", tablesPage, tableBegin, tableEnd)
	}
	return head + tableBegin + table(laws) + "\n" + tableEnd + tail, nil
}

func writeDocument(root string, mutants []mutant) error {
	text, err := document(root, mutants)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(root, tablesPage), []byte(text), 0o600)
}

// lawsOf returns the laws of the page. It fails if a law has no test or no mutant, or if a mutant
// has no law.
func lawsOf(root, page string, mutants []mutant) ([]*law, error) {
	var laws []*law
	byNumber := map[string]*law{}
	for _, row := range regexp.MustCompile(`(?m)^\| (L\d+) \|`).FindAllStringSubmatch(page, -1) {
		l := &law{number: row[1]}
		laws, byNumber[l.number] = append(laws, l), l
	}
	for _, m := range mutants {
		l := byNumber[m.law]
		if l == nil {
			return nil, fmt.Errorf("%s: its law is %q, which %s does not have", m.name, m.law, lawsPage)
		}
		l.mutants = append(l.mutants, m.name)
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

// table counts the tests and mutants of each law, and links to one test, preferably one named after it.
func table(laws []*law) string {
	var b strings.Builder
	b.WriteString("\nTests cite a [guarantee](../docs/dev/laws.md) in their name or comment. The [mutant archives](../internal/tools/mutants/testdata) say which rule\n" +
		"each mutant disables and which test kills it.\n\n| Guarantee | Mutants | Tests | Example |\n| --- | ---: | ---: | --- |\n")
	for _, l := range laws {
		named := slices.IndexFunc(l.tests, func(link string) bool { return strings.HasPrefix(link, "[Test"+l.number) })
		fmt.Fprintf(&b, "| %s | %d | %d | %s |\n", l.number, len(l.mutants), len(l.tests), l.tests[max(named, 0)])
	}
	return b.String()
}
