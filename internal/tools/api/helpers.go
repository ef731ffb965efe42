package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

var (
	testFile = regexp.MustCompile(`_test\.go$`)

	// undefinedName matches the compiler's complaint about a name of the file's own package.
	undefinedName = regexp.MustCompile(`(?m): undefined: (\w+)$`)
)

// declarations has the file of each top-level name in the external tests of a package.
type declarations map[string]string

func (t tree) declarationsIn(dir string) (declarations, error) {
	files, err := t.filesIn(dir, testFile)
	if err != nil {
		return nil, err
	}

	declared := declarations{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), t.path(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		if !strings.HasSuffix(file.Name.Name, "_test") {
			continue
		}

		for _, ident := range topLevelNames(file) {
			declared[ident.Name] = name
		}
	}
	return declared, nil
}

func topLevelNames(file *ast.File) (names []*ast.Ident) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.File, *ast.GenDecl:
			return true
		case *ast.FuncDecl:
			if node.Recv == nil {
				names = append(names, node.Name)
			}
		case *ast.TypeSpec:
			names = append(names, node.Name)
		case *ast.ValueSpec:
			names = append(names, node.Names...)
		}
		return false
	})
	return names
}

// helpersFor returns the files that declare the names which the compiler has missed, except for those that were tried.
func (d declarations) helpersFor(err error, tried []string) (helpers []string) {
	for _, match := range undefinedName.FindAllStringSubmatch(err.Error(), -1) {
		file, declared := d[match[1]]
		if declared && !slices.Contains(tried, file) && !slices.Contains(helpers, file) {
			helpers = append(helpers, file)
		}
	}
	return helpers
}

// isHelper reports whether a function is from a file that only helps the examples.
func (d declarations) isHelper(function string) bool {
	file, declared := d[function]
	return declared && !exampleFile.MatchString(file)
}
