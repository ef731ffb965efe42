package main

import (
	"go/types"
	"slices"

	"github.com/goferry/goferry/internal/modules"
)

// diffFields reports the new fields that break programs, which apidiff accepts as long as the struct stays comparable.
// It follows aliases, so it also covers a struct that is defined in an internal package.
//
// The stable internal packages are exempt. Only released modules can import them, and vet makes those name the fields
// in their literals.
func diffFields(dir string, old, now *types.Package) (changes []change) {
	if modules.Stable(old.Path()) {
		return nil
	}

	for _, name := range old.Scope().Names() {
		before, wasStruct := fieldsOf(old, name)
		after, isStruct := fieldsOf(now, name)
		if !wasStruct || !isStruct {
			continue
		}

		for _, field := range after {
			if harm := harmOf(field, before); harm != "" {
				changes = append(changes, change{dir, name + "." + field.Name(), harm})
			}
		}
	}
	return changes
}

// harmOf says how field breaks programs that were written for a struct with the fields before, or returns "" if it does not.
func harmOf(field *types.Var, before []*types.Var) string {
	hasSameName := func(other *types.Var) bool { return other.Name() == field.Name() }

	switch {
	case slices.ContainsFunc(before, hasSameName):
		return ""
	case isHidden(field) && !slices.ContainsFunc(before, isHidden):
		return "added as the first unexported field, which breaks comparisons with literals, and makes go-cmp panic"
	case !slices.ContainsFunc(before, isUnexported):
		return "added to a struct without unexported fields, which breaks unkeyed literals and conversions"
	}
	return ""
}

// isUnexported reports whether field rules out unkeyed literals and conversions in other packages. A blank field does.
func isUnexported(field *types.Var) bool { return !field.Exported() }

// isHidden reports whether field takes part in comparisons although programs cannot set it. Both == and go-cmp skip
// a blank field.
func isHidden(field *types.Var) bool { return isUnexported(field) && field.Name() != "_" }

// fieldsOf returns the fields of the struct that an exported type name stands for. An embedded type is one field.
func fieldsOf(p *types.Package, name string) (fields []*types.Var, isStruct bool) {
	typ, ok := p.Scope().Lookup(name).(*types.TypeName)
	if !ok || !typ.Exported() {
		return nil, false
	}

	structure, ok := typ.Type().Underlying().(*types.Struct)
	if !ok {
		return nil, false
	}
	return slices.Collect(structure.Fields()), true
}
