package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// source is a file of the package that is mutated.
type source struct {
	name  string // relative to the root of the repository
	path  string
	bytes []byte
	fset  *token.FileSet
	file  *ast.File
	pkg   *types.Package
	info  *types.Info
}

func (s *source) offset(pos token.Pos) int { return s.fset.Position(pos).Offset }

// mutant is one change of a file: the text between two offsets is replaced by other code.
type mutant struct {
	*source
	number   int // as the test binaries know it
	operator string
	from, to int
	code     string // empty for a statement that is left out
	typ      string // the type of an expression, and empty for a statement
}

// schema writes a file so that it has all of its mutants, and asks mutated for each of them whether
// it is the one that is switched on:
//
//	if a < b {     becomes     if (mutated(7) && (a <= b) || !mutated(7) && ((a < b))) {
//	f(x)           becomes     if mutated(8) {  } else { f(x) }
//	n + 5          becomes     n + func() int { if mutated(9) { return (5) + 1 }; return 5 }()
//
// Everything stays on its line.
type schema struct {
	*source
	strings.Builder
	spans []span
}

// span is a part of the written file, and the mutants that are to blame if it does not compile.
type span struct {
	from, to int
	mutants  []*mutant
}

// write writes the text from one offset to another with its mutants, which are sorted by place.
func (s *schema) write(from, to int, mutants []*mutant) {
	for len(mutants) > 0 {
		// The outermost place that begins first, and what is within it.
		first := slices.MaxFunc(mutants, func(a, b *mutant) int {
			switch {
			case a.from != b.from:
				return b.from - a.from
			case a.to != b.to:
				return a.to - b.to
			case a.typ == "" && b.typ != "":
				return 1 // A statement that is nothing but an expression is around it.
			case a.typ != "" && b.typ == "":
				return -1
			}
			return 0
		})
		var here, inner, later []*mutant
		for _, m := range mutants {
			switch {
			case m.from == first.from && m.to == first.to && m.typ == first.typ:
				here = append(here, m)
			case m.from < first.to:
				inner = append(inner, m)
			default:
				later = append(later, m)
			}
		}
		s.Write(s.bytes[from:first.from])
		s.place(first, here, inner)
		from, mutants = first.to, later
	}
	s.Write(s.bytes[from:to])
}

// place writes the code of first with its alternatives.
func (s *schema) place(first *mutant, here, inner []*mutant) {
	start := s.Len()
	before, format, last, after := "", "if mutated(%[1]d) { %[2]s } else ", "{ ", " }"
	switch first.typ {
	case "":
	case "bool": // As the other expressions, but compiled in half the time.
		before, format, last = "(", "mutated(%[1]d) && (%[2]s) || !mutated(%[1]d) && (", "("
		after = strings.Repeat(")", len(here)+2)
	default:
		before, format = "func() "+first.typ+" { ", "if mutated(%[1]d) { return %[2]s }; "
		last, after = "return ", " }()"
	}
	s.WriteString(before)
	for _, m := range here {
		start := s.Len()
		fmt.Fprintf(s, format, m.number, m.code)
		s.spans = append(s.spans, span{start, s.Len(), []*mutant{m}})
	}
	s.WriteString(last)
	s.write(first.from, first.to, inner)
	s.WriteString(after)
	s.spans = append(s.spans, span{start, s.Len(), here})
}

// blamed returns the mutants of the smallest span around an offset.
func (s *schema) blamed(offset int) []*mutant {
	var smallest span
	for _, sp := range s.spans {
		if sp.from <= offset && offset < sp.to && (smallest.to == 0 || sp.to-sp.from < smallest.to-smallest.from) {
			smallest = sp
		}
	}
	return smallest.mutants
}

// compilable returns the files of a package with their mutants in them, by path, and the mutants,
// which it numbers from 1. It leaves out those that do not compile.
func compilable(files []*source, mutants []*mutant, goVersion string) (map[string]string, []*mutant, error) {
	for {
		for i, m := range mutants {
			m.number = i + 1
		}
		texts, bad, err := check(files, mutants, goVersion)
		if err != nil || len(bad) == 0 {
			return texts, mutants, err
		}
		mutants = slices.DeleteFunc(mutants, func(m *mutant) bool { return bad[m] })
	}
}

// check writes the files with the mutants, and returns those mutants that do not compile.
func check(files []*source, mutants []*mutant, goVersion string) (texts map[string]string, bad map[*mutant]bool, err error) {
	fset := token.NewFileSet()
	helper, err := parser.ParseFile(fset, "", "package "+files[0].file.Name.Name+"\nfunc mutated(int) bool", 0)
	if err != nil {
		return nil, nil, err
	}
	parsed, schemas := []*ast.File{helper}, map[string]*schema{}
	for _, src := range files {
		s := &schema{source: src}
		s.write(0, len(src.bytes), slices.DeleteFunc(slices.Clone(mutants), func(m *mutant) bool { return m.source != src }))
		file, err := parser.ParseFile(fset, src.path, s.String(), parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, fmt.Errorf("with its mutants %s cannot be parsed: %w", src.name, err)
		}
		parsed, schemas[src.path] = append(parsed, file), s
	}
	texts, bad = map[string]string{}, map[*mutant]bool{}
	for path, s := range schemas {
		texts[path] = s.String()
	}
	conf := types.Config{GoVersion: goVersion, Importer: importer(files[0].pkg), Error: func(e error) {
		problem, _ := errors.AsType[types.Error](e) // It is always one.
		position := fset.PositionFor(problem.Pos, false)
		if s := schemas[position.Filename]; s != nil {
			blamed := s.blamed(position.Offset)
			if len(blamed) == 0 {
				err = e
			}
			for _, m := range blamed {
				bad[m] = true
			}
		}
	}}
	_, _ = conf.Check(files[0].pkg.Path(), fset, parsed, nil) // Its error is the first that Error was given.
	if len(bad) > 0 {
		err = nil // It may be a consequence.
	}
	return texts, bad, err
}

// importer finds the packages that p imports.
func importer(p *types.Package) types.Importer {
	imported := map[string]*types.Package{"unsafe": types.Unsafe}
	for _, i := range p.Imports() {
		imported[i.Path()] = i
	}
	return importerFunc(func(path string) (*types.Package, error) {
		if p := imported[path]; p != nil {
			return p, nil
		}
		return nil, fmt.Errorf("unknown package %s, known are %v", path, slices.Sorted(maps.Keys(imported)))
	})
}

type importerFunc func(string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }
