package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
)

// declaration is a top-level declaration in a test file.
type declaration struct {
	text     string
	mentions []string // every identifier in it, whatever that refers to
	imports  []string // of its file
}

// readDeclarations adds the declarations of a file to byName, under each name that they declare.
func readDeclarations(path string, byName map[string][]declaration) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}

	var imports []string
	for _, spec := range file.Imports {
		imports = append(imports, strings.Trim(spec.Path.Value, "\"`"))
	}

	for _, node := range file.Decls {
		from, to := fset.Position(node.Pos()).Offset, fset.Position(node.End()).Offset
		d := declaration{text: string(text[from:to]), imports: imports}
		for n := range ast.Preorder(node) {
			if id, ok := n.(*ast.Ident); ok {
				d.mentions = append(d.mentions, id.Name)
			}
		}

		for _, name := range declaredNames(node) {
			byName[name] = append(byName[name], d)
		}
	}
	return nil
}

// declaredNames returns the names through which a test can depend on node. For a method they include
// its type, because an interface can call the method without naming it in a test file.
func declaredNames(node ast.Decl) []string {
	group, ok := node.(*ast.GenDecl)
	if !ok {
		return strings.Split(function(node), ".")
	}

	var names []string
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			names = append(names, spec.Name.Name)
		case *ast.ValueSpec:
			for _, id := range spec.Names {
				names = append(names, id.Name)
			}
		}
	}
	return names
}
