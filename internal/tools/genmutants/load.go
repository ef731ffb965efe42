package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"
)

// load returns the files of a package, and the version of Go that it is written in.
func load(root, pkg string) (files []*source, goVersion string, err error) {
	const mode = packages.NeedName | packages.NeedCompiledGoFiles | packages.NeedImports | packages.NeedModule |
		packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo
	loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: filepath.Join(root, pkg)}, ".")
	if err != nil {
		return nil, "", err
	}
	p := loaded[0]
	for _, problem := range p.Errors {
		err = errors.Join(err, problem)
	}
	if err != nil {
		return nil, "", err
	}
	for i, path := range p.CompiledGoFiles {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, "", err
		}
		files = append(files, &source{
			name: filepath.ToSlash(filepath.Join(pkg, filepath.Base(path))), path: path, bytes: text,
			fset: p.Fset, file: p.Syntax[i], pkg: p.Types, info: p.TypesInfo,
		})
	}
	return files, "go" + p.Module.GoVersion, nil
}

// name returns what a mutant is called in the report and in the list of equivalents: where it is and
// what it changes, and then the line. There are no numbers of lines in it, because they change.
func (m *mutant) name() string {
	change := "`" + short(string(m.bytes[m.from:m.to])) + "`"
	if m.code != "" {
		change += " -> `" + short(m.code) + "`"
	}
	begin := strings.LastIndexByte(string(m.bytes[:m.from]), '\n') + 1
	line, _, _ := strings.Cut(string(m.bytes[begin:]), "\n")
	return fmt.Sprintf("%s %s: %s: %s\n\t%s", m.source.name, function(m.declaration()), m.operator, change, strings.TrimSpace(line))
}

// short returns code on one line, and only its beginning if it is long.
func short(code string) string {
	const most = 100
	text := []rune(strings.Join(strings.Fields(code), " "))
	if len(text) > most {
		return string(text[:most]) + "..."
	}
	return string(text)
}

func (m *mutant) line() int {
	return m.fset.File(m.file.Pos()).Line(m.fset.File(m.file.Pos()).Pos(m.from))
}

// lastLine returns the line on which the code that m replaces ends.
func (m *mutant) lastLine() int {
	return m.line() + strings.Count(string(m.bytes[m.from:m.to]), "\n")
}

// hash tells m from all other mutants, and changes when its function does.
func (m *mutant) hash() string {
	d := m.declaration()
	from, to := m.offset(d.Pos()), m.offset(d.End())
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d %s\n%s", m.source.name, m.from-from, m.to-from, m.code, m.bytes[from:to]))
	return fmt.Sprintf("%x", sum[:12])
}

// declaration returns the function or the variables that m is in.
func (m *mutant) declaration() ast.Decl {
	for _, d := range m.file.Decls {
		if m.offset(d.Pos()) <= m.from && m.from < m.offset(d.End()) {
			return d
		}
	}
	panic("a mutant is in no declaration")
}

// function returns the name of a function, after that of its type if it is a method.
func function(d ast.Decl) string {
	fn, ok := d.(*ast.FuncDecl)
	if !ok {
		return "var"
	}
	if fn.Recv == nil {
		return fn.Name.Name
	}
	receiver, _, _ := strings.Cut(types.ExprString(fn.Recv.List[0].Type), "[")
	return strings.TrimPrefix(receiver, "*") + "." + fn.Name.Name
}
