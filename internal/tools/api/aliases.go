package main

import (
	"go/types"
	"regexp"
	"strings"
)

var qualifiedName = regexp.MustCompile(`[\w/-]+(\.[\w/-]+)*`)

// onlyMoved reports whether c is no more than the move of a type to another package, with an alias
// left in its place. Apidiff reports the type and every use of it, although programs still compile.
func onlyMoved(c change, old, now *types.Package) bool {
	before, after := definition(old, c.name), definition(now, c.name)
	if before != nil && after != nil && before.Pkg() == old && after.Pkg() != now {
		// The type itself: its name and type parameters must stay. diffAliases compares the rest.
		return header(old, c.name) == header(now, c.name)
	}
	moved := false
	what := qualifiedName.ReplaceAllStringFunc(c.what, func(name string) string {
		before, after := definition(old, name), definition(now, name)
		if before == nil || after == nil || after.Pkg() == now {
			return name
		}
		moved = true
		return after.Pkg().Path() + "." + after.Name()
	})
	from, to, _ := strings.Cut(strings.TrimPrefix(what, "changed from "), " to ")
	return moved && from == to && constantValue(old, c.name) == constantValue(now, c.name)
}

// onlyUsesMoved reports whether c is no more than a use of a type that has moved out of another package of current, with
// an alias left in its place. The changes of that package cover the type itself.
func onlyUsesMoved(c change, current api) bool {
	what := qualifiedName.ReplaceAllStringFunc(c.what, func(name string) string {
		for _, p := range current {
			local, isOfP := strings.CutPrefix(name, p.Path()+".")
			if after := definition(p, local); isOfP && after != nil {
				return after.Pkg().Path() + "." + after.Name()
			}
		}
		return name
	})

	from, to, _ := strings.Cut(strings.TrimPrefix(what, "changed from "), " to ")
	return what != c.what && from == to
}

// header returns the name of a type with its type parameters.
func header(p *types.Package, name string) string {
	return types.TypeString(p.Scope().Lookup(name).Type(), types.RelativeTo(p))
}

func constantValue(p *types.Package, name string) string {
	if c, ok := p.Scope().Lookup(name).(*types.Const); ok {
		return c.Val().ExactString()
	}
	return ""
}

// diffAliases compares the fields and methods of types that are aliases into another package, which
// may be internal. Apidiff does not look inside such types.
func diffAliases(dir string, old, now *types.Package) (changes []change) {
	for _, name := range old.Scope().Names() {
		before, after := definition(old, name), definition(now, name)
		if before == nil || after == nil || before.Pkg() == old && after.Pkg() == now {
			continue
		}
		for _, c := range diff(dir, before.Pkg(), after.Pkg()) {
			if strings.HasPrefix(c.name+".", before.Name()+".") || strings.HasSuffix(c.name, "method set of "+before.Name()) {
				changes = append(changes, c)
			}
		}
	}
	return changes
}

// definition returns the defined type that an exported type name stands for, or nil.
func definition(p *types.Package, name string) *types.TypeName {
	if typ, ok := p.Scope().Lookup(name).(*types.TypeName); ok && typ.Exported() {
		if named, ok := types.Unalias(typ.Type()).(*types.Named); ok && named.Obj().Pkg() != nil {
			return named.Obj()
		}
	}
	return nil
}
