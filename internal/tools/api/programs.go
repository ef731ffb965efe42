package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// programsDir has the module of the example programs.
const programsDir = "examples"

// replacement matches the end of a line of go.mod that takes a module from the repository.
var replacement = regexp.MustCompile(`=> \.\.\S*`)

// listedPackage is a part of what go list prints.
type listedPackage struct {
	ImportPath string
	Module     struct{ Path string }
	Error      *struct{ Err string }
	DepsErrors []struct{ Err string }
}

// buildPrograms compiles the example programs of old with the library in root, and returns a change for each package that
// fails. An internal package counts only through those that import it.
func buildPrograms(old, root tree, temp string) (failures []change, err error) {
	modfile, err := writeModfile(old, root, temp)
	if err != nil {
		return nil, err
	}

	// Unlike go build, this links nothing.
	listing, err := old.run(programsDir, "go", "list", "-e", "-export", "-json", "-mod=mod", "-modfile", modfile, "./...")
	if err != nil {
		return nil, err
	}

	for packages := json.NewDecoder(bytes.NewReader(listing)); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			return nil, err
		}

		dir := path.Join(programsDir, strings.TrimPrefix(p.ImportPath, p.Module.Path))
		if problems := p.problems(); problems != "" && !strings.Contains(dir+"/", "/internal/") {
			failures = append(failures, change{dir, wholePackage, problems})
		}
	}
	return failures, nil
}

// problems returns why p does not compile, or "".
func (p listedPackage) problems() string {
	var all []string
	if p.Error != nil {
		all = append(all, p.Error.Err)
	}
	for _, dependency := range p.DepsErrors {
		all = append(all, dependency.Err)
	}
	return strings.Join(all, "\n")
}

// writeModfile copies the go.mod and go.sum of the programs of old to temp, and points their replacements to root.
func writeModfile(old, root tree, temp string) (string, error) {
	mod, errMod := os.ReadFile(old.path(programsDir, "go.mod"))
	sum, errSum := os.ReadFile(old.path(programsDir, "go.sum"))
	if err := errors.Join(errMod, errSum); err != nil {
		return "", err
	}

	modfile := filepath.Join(temp, "go.mod")
	mod = replacement.ReplaceAllFunc(mod, func(match []byte) []byte {
		relative := strings.TrimPrefix(string(match), "=> ")
		return []byte("=> " + strconv.Quote(root.path(programsDir, relative)))
	})
	return modfile, errors.Join(os.WriteFile(modfile, mod, 0o600), os.WriteFile(filepath.Join(temp, "go.sum"), sum, 0o600))
}
