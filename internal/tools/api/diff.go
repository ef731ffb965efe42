package main

import (
	"fmt"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// change is an incompatible change in the package in dir. Its name is an exported one, such as FoldWrite.Run, or that of
// a released example or its file.
type change struct{ dir, name, what string }

// wholePackage is the name in the change of a removed package, or of a program that does not compile.
const wholePackage = "*"

func incompatible(released, current api) (changes []change) {
	for _, dir := range slices.Sorted(maps.Keys(released)) {
		old, now := released[dir], current[dir]
		isCommand := old.Name() == "main"
		switch {
		case isCommand && !strings.Contains("/"+dir, "/cmd/"): // A tool for work on the repository.
		case now == nil || now.Name() != old.Name():
			changes = append(changes, change{dir, wholePackage, "removed"})
		case !isCommand:
			changes = slices.Concat(changes, diff(dir, old, now), diffAliases(dir, old, now), diffConstraints(dir, old, now))
		}
	}
	changes = slices.DeleteFunc(changes, func(c change) bool { return onlyUsesMoved(c, current) })
	return slices.Compact(changes) // The methods of generic types are reported twice.
}

// receiverSyntax is what separates (*Store[K, B]).Read from Store.Read.
var receiverSyntax = regexp.MustCompile(`\[.*?\]|[(*)]`)

func diff(dir string, old, now *types.Package) (changes []change) {
	for _, c := range apidiff.Changes(old, now).Changes {
		if !c.Compatible {
			name, what, _ := strings.Cut(c.Message, ": ")
			changes = append(changes, change{dir, receiverSyntax.ReplaceAllString(name, ""), what})
		}
	}
	return slices.DeleteFunc(changes, func(c change) bool { return onlyMoved(c, old, now) })
}

// diffConstraints reports changed type parameters of functions, which apidiff ignores. The only
// change that it accepts is a constraint relaxed to any.
func diffConstraints(dir string, old, now *types.Package) (changes []change) {
	accepts := func(before, after string) bool { return after == before || after == "any" }
	for _, name := range old.Scope().Names() {
		before, wasFunc := old.Scope().Lookup(name).(*types.Func)
		after, isFunc := now.Scope().Lookup(name).(*types.Func)
		if !wasFunc || !isFunc || !before.Exported() {
			continue
		}
		if from, to := constraints(before), constraints(after); !slices.EqualFunc(from, to, accepts) {
			changes = append(changes, change{dir, name, fmt.Sprintf("changed constraints from %v to %v", from, to)})
		}
	}
	return changes
}

func constraints(f *types.Func) (all []string) {
	for p := range f.Signature().TypeParams().TypeParams() {
		all = append(all, p.Constraint().String())
	}
	return all
}
