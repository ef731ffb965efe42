package modules_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

const here = "github.com/goferry/goferry/internal/modules/"

// The compiler instantiates the methods of a generic type in every package that can reach it, even through the private
// fields of an indirect import. The size of that package's archive shows how much it has compiled.
func TestImportersOfALibraryCompileLittle(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("compiles packages")
	}

	tests := []struct {
		path, fieldType string
		maxKB           int64
	}{
		{"github.com/goferry/goferry/ferry", "*ferry.Ferry[string, input, row]", 350},
		{"github.com/goferry/goferry/outbox", "*outbox.Store[row]", 850},
		{"github.com/goferry/goferry/outbox", "*outbox.Outbox[state, input, row]", 850},
		{"github.com/goferry/goferry", "*goferry.Service[state, input, row]", 1_000},
	}
	for _, test := range tests {
		kB := importerSize(t, test.path, test.fieldType) / 1000
		t.Logf("%s: %d kB", test.fieldType, kB)

		if kB > test.maxKB {
			t.Errorf("%s: got %d kB, want at most %d: a field or a method names a large generic type", test.fieldType, kB, test.maxKB)
		}
	}
}

// importerSize returns the bytes in the archive of a package that indirectly imports a library with such a private field.
func importerSize(t *testing.T, path, fieldType string) int64 {
	sources := map[string]string{
		"library": fmt.Sprintf(`import %q
			type state struct{ Sum int }
			type input struct{ ID, Key string }
			type row struct{ N, Sum int }
			type Ledger struct{ kept %s }`, path, fieldType),
		"direct":   fmt.Sprintf(`import %q; type Handler struct{ Ledger *library.Ledger }`, here+"library"),
		"indirect": fmt.Sprintf(`import %q; func IsOpen(h direct.Handler) bool { return h.Ledger != nil }`, here+"direct"),
	}
	for name, source := range sources {
		sources[name] = "package " + name + "\n" + source
	}

	return assert.Value(os.Stat(compile(t, sources, "indirect"))).Size()
}

// A package that opens an outbox compiles the generic code of its pipeline again after each edit.
func TestProgramsWithOutboxesCompileLittle(t *testing.T) {
	t.Parallel()
	if testing.Short() || runtime.GOARCH != "amd64" {
		t.Skip("compiles packages, and its bounds are for amd64")
	}

	readme := firstProgram.FindStringSubmatch(string(assert.Value(os.ReadFile("../../README.md"))))[1]
	tests := []struct {
		name, source string
		maxKB        int
	}{
		{"the README's program", readme, 560},
		{"five outboxes", programWithOutboxes(5, "outbox.InMemory[Row@]()"), 2_220},
		{"an outbox on an engine", programWithOutboxes(1, "outbox.OnEngine[Row@](nil)"), 645},
	}
	for _, test := range tests {
		size := codeSize(t, compile(t, map[string]string{"program": test.source}, "program"))
		t.Logf("%s: %d kB", test.name, size/1000)

		if size == 0 || size > 1000*test.maxKB {
			t.Errorf("%s: got %d kB of code, want at most %d: see outbox/DESIGN.md#compile-time", test.name, size/1000, test.maxKB)
		}
	}
}

var firstProgram = regexp.MustCompile("(?ms)^(package main$.*?)^```")

// programWithOutboxes returns a program that opens n outboxes, each on the expression table. An @ stands for the number
// of the outbox. Their types differ in their fields, because types with the same underlying type share their code.
func programWithOutboxes(n int, table string) string {
	const oneOutbox = `
		type Input@ struct { ID, Key string; Cents@ int }
		type State@ struct { Sum@ int }
		type Row@ struct { ID string; Sum@ int }

		func step@(s State@, in Input@) (State@, Row@, error) { return s, Row@{in.ID, in.Cents@}, nil }

		func init() {
			write := outbox.New(func(in Input@) string { return in.ID }, step@, outbox.Config{})
			opened, _ := outbox.Open(write, %s, func(in Input@) string { return in.Key }, outbox.Options{})
			defer opened.Close(context.Background())
			opened.Submit(context.Background(), Input@{})
		}`

	source := `package main; import ("context"; "github.com/goferry/goferry/outbox"); func main() {}`
	for i := range n {
		source += strings.ReplaceAll(fmt.Sprintf(oneOutbox, table), "@", strconv.Itoa(i))
	}
	return source
}

// codeSize returns the bytes of machine code in an archive.
func codeSize(t *testing.T, archive string) (size int) {
	for symbol := range strings.Lines(goOutput(t, "tool", "nm", "-size", archive)) {
		fields := strings.Fields(symbol) // Its address, size, type and name.
		if len(fields) >= 4 && fields[2] == "T" {
			size += assert.Value(strconv.Atoi(fields[1]))
		}
	}
	return size
}

// compile takes the sources of packages by their directories, and returns the path of the archive of target.
func compile(t *testing.T, sources map[string]string, target string) string {
	// An overlay puts the packages into this module, so that they share its build cache.
	dir := t.TempDir()
	files := map[string]string{}
	for name, source := range sources {
		file := filepath.Join(dir, name+".go")
		assert.Must(t, os.WriteFile(file, []byte(source), 0o600))
		files[filepath.Join(name, name+".go")] = file
	}
	overlay := filepath.Join(dir, "overlay.json")
	assert.Must(t, os.WriteFile(overlay, assert.Value(json.Marshal(map[string]map[string]string{"Replace": files})), 0o600))

	return goOutput(t, "list", "-overlay", overlay, "-export", "-f", "{{.Export}}", here+target)
}

func goOutput(t *testing.T, args ...string) string {
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Stderr = t.Output()
	output, err := command.Output()
	assert.Must(t, err)

	return strings.TrimSpace(string(output))
}
