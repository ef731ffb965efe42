package main

import (
	"path"
	"slices"
	"strings"
)

// affectedBy returns the mutants whose verdict a change of these files can alter most directly: those that
// edit one of the files or are listed in one, and those whose tests are in one.
func affectedBy(root string, files []string, mutants []mutant) ([]mutant, error) {
	changedTests := map[string]bool{}
	err := eachTest(root, func(file, test string, _ []string) {
		if slices.Contains(files, file) {
			changedTests[test] = true
		}
	})
	if err != nil {
		return nil, err
	}

	var affected []mutant
	for _, m := range mutants {
		if changedTests[strings.TrimSuffix(m.says, " hangs")] || slices.ContainsFunc(files, m.dependsOn) {
			affected = append(affected, m)
		}
	}
	return affected, nil
}

// dependsOn reports whether the mutant edits the file or is listed in it. A mutant that names no test
// also depends on the packages that it tests.
func (m mutant) dependsOn(file string) bool {
	if file == m.archive || slices.ContainsFunc(m.edits, func(e edit) bool { return e.file == file }) {
		return true
	}

	if strings.HasPrefix(m.says, "Test") {
		return false
	}
	return slices.ContainsFunc(m.test, func(argument string) bool {
		return strings.HasPrefix(argument, ".") && path.Join(m.dir, argument) == path.Dir(file) && path.Ext(file) == ".go"
	})
}
