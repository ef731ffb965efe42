package main

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// write makes a module in a folder of its own, from the texts of its files by name.
func write(t *testing.T, files map[string]string) (root string) {
	t.Helper()
	root = t.TempDir()
	files["go.mod"] = "module example.com/m\n\ngo 1.26\n"
	for name, text := range files {
		path := filepath.Join(root, name)
		assert.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		assert.Must(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return root
}

func TestOperators(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, code string
		want       []string // without the name of the file and function
	}{
		{"border", "func border[T ~int](a, b T) bool { return a < b }", []string{
			"zero returned: `return a < b` -> `return *new(bool)`",
			"off by one: `a < b` -> `a <= b`",
			"condition negated: `a < b` -> `a >= b`",
		}},
		{"branch", "func branch(a bool) { if a { f() } }", []string{
			"branch left out: `a` -> `false`",
			"condition negated: `a` -> `!(a)`",
		}},
		{"otherwise", "func otherwise(a bool) { if a { f() } else { g(1, 2) } }", []string{
			"branch left out: `a` -> `false`",
			"branch left out: `a` -> `true`",
			"condition negated: `a` -> `!(a)`",
			"left out: `f()`",
			"left out: `g(1, 2)`",
			"swapped: `g(1, 2)` -> `g(2, 1)`",
			"constant changed: `1` -> `(1) + 1`",
			"constant changed: `2` -> `(2) + 1`",
		}},
		{"both", "func both(a, b bool) bool { x := a && b; return x }", []string{
			"condition left out: `a && b` -> `a`",
			"condition left out: `a && b` -> `b`",
			"zero returned: `return x` -> `return *new(bool)`",
		}},
		{"cases", "func cases(a bool) { switch { case a: f() } }", []string{
			"condition negated: `a` -> `!(a)`",
			"left out: `f()`",
		}},
		{"helper", "func helper(t interface{ Helper() }) { t.Helper(); f() }", []string{"left out: `f()`"}},
		{"deferred", "func deferred() { defer f(); f() }", []string{
			"left out: `defer f()`",
			"left out: `f()`",
		}},
		{"deferredSwap", "func deferredSwap(a, b int) { defer g(a, b) }", []string{
			"left out: `defer g(a, b)`",
			"swapped: `defer g(a, b)` -> `defer g(b, a)`",
		}},
		{"header", "func header(a, b int) { switch g(a, b); {}; for g(a, b); ; g(a, b) {} }", nil},
		{"ifHeader", "func ifHeader(a, b int, c bool) { if g(a, b); c { f() } }", []string{
			"branch left out: `c` -> `false`",
			"condition negated: `c` -> `!(c)`",
		}},
		{"options", "func options(a, b fmt.Stringer, c, d func()) { set(a, b); all(c, d); any(a, b) }", []string{
			"left out: `set(a, b)`",
			"left out: `all(c, d)`",
			"left out: `any(a, b)`",
			"swapped: `any(a, b)` -> `any(b, a)`",
		}},
		{"results", "func results(a int) (int, error) { if a == 0 { return 5, io.EOF }; return h() }", []string{
			"branch left out: `a == 0` -> `false`",
			"condition negated: `a == 0` -> `a != 0`",
			"constant changed: `0` -> `(0) + 1`",
			"zero returned: `return 5, io.EOF` -> `return 5, *new(error)`",
			"zero returned: `return h()` -> `return *new(int), *new(error)`",
		}},
		{"absent", "func absent(a int) (int, bool) { return a, false }", []string{
			"constant changed: `false` -> `!(false)`",
		}},
		{"order", "func order(a, b string) string { return a + b }", []string{
			"zero returned: `return a + b` -> `return *new(string)`",
			"swapped: `a + b` -> `(b) + (a)`",
		}},
		{"room", "func room(n int) { _ = make([]int, 0, n); _ = make(map[int]int, 9) }", []string{
			"left out: `_ = make([]int, 0, n)`",
			"constant changed: `0` -> `(0) + 1`",
			"left out: `_ = make(map[int]int, 9)`",
		}},
		{"wait", "func wait() { time.Sleep(time.Second) }", []string{
			"left out: `time.Sleep(time.Second)`",
			"constant changed: `time.Second` -> `(time.Second) * 2`",
		}},
		{"fails", `func fails() int { panic("always") }`, nil},
		{"fixed", "func fixed() [2]int { const n = 2; return [n]int{1: 7} }", []string{
			"zero returned: `return [n]int{1: 7}` -> `return *new([2]int)`",
			"constant changed: `7` -> `(7) + 1`", // An index must be constant, so that mutant does not compile.
		}},
		{"loop", "func loop() { outer: for i := 0; i < 9; i++ { for { continue outer } } }", []string{
			"constant changed: `0` -> `(0) + 1`",
			"off by one: `i < 9` -> `i <= 9`",
			"condition negated: `i < 9` -> `i >= 9`",
			"constant changed: `9` -> `(9) + 1`",
			"left out: `continue outer`",
		}},
	}
	code := "package m\n\nimport (\n\t\"fmt\"\n\t\"io\"\n\t\"time\"\n)\n\nfunc f() {}\nfunc g(a, b int) {}\nfunc h() (int, error)\n" +
		"func set(...fmt.Stringer) {}\nfunc all(...func()) {}\nfunc any(...interface{}) {}\n"
	for _, test := range tests {
		code += test.code + "\n"
	}
	root := write(t, map[string]string{"m.go": code, "h.s": ""})
	files, goVersion, err := load(root, ".")
	assert.Must(t, err)
	_, mutants, err := compilable(files, findMutants(files[0]), goVersion)
	assert.Must(t, err)
	got := map[string][]string{}
	for _, m := range mutants {
		name, _, _ := strings.Cut(m.name(), "\n")
		function, change, _ := strings.Cut(strings.TrimPrefix(name, "m.go "), ": ")
		got[function] = append(got[function], change)
	}
	for _, test := range tests {
		slices.Sort(got[test.name])
		slices.Sort(test.want)
		if !slices.Equal(got[test.name], test.want) {
			t.Errorf("%s\ngot  %s\nwant %s", test.code, strings.Join(got[test.name], "\n     "), strings.Join(test.want, "\n     "))
		}
	}
}

// The compiler names the results of a function that returns from a loop over an iterator.
func TestArgumentsAreSwappedWhateverTheResultsAreCalled(t *testing.T) {
	t.Parallel()
	root := write(t, map[string]string{
		"lib/lib.go": `package lib

func Invented(a, b string) (int, error) {
	for range func(func() bool) {} {
		return 1, nil
	}
	return 0, nil
}

func Named(a, b string) (first int, err error) { return 0, nil }
`,
		"m.go": `package m

import "example.com/m/lib"

func f(first, second string) {
	_, _ = lib.Invented(first, second)
	_, _ = lib.Named(first, second)
}
`,
	})

	target := loadTarget(root, ".")
	assert.Must(t, target.problem)

	var swapped []string
	for _, m := range target.all {
		if m.operator == "swapped" {
			swapped = append(swapped, m.code)
		}
	}
	assert.EqualSlices(t, swapped, []string{"lib.Invented(second, first)", "lib.Named(second, first)"})
}

const (
	code = `package m

func Max(a, b int) int {
	if a < b {
		return b
	}
	return a
}

func Count(n int) (sum int) {
	for range n {
		sum++
	}
	return sum
}

func Forgotten() int { return 1 }
`
	proof = `package m

import "testing"

func TestMax(t *testing.T) {
	if Max(1, 2) != 2 || Max(2, 1) != 2 {
		t.Error()
	}
}

func TestCount(t *testing.T) { Count(2) }
`
	equal = "m/m.go Max: off by one: `a < b` -> `a <= b`\n\tif a < b {\n"
)

// TestMutate judges the mutants of a small package, changes it, and goes on.
func TestMutate(t *testing.T) {
	t.Parallel()
	list := "internal/tools/genmutants/equivalent.txt"
	root := write(t, map[string]string{"m/m.go": code, "m/m_test.go": proof, list: equal + "Either is right if they are equal.\n"})
	replace := func(name, old, new string) {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(root, name))
		assert.Must(t, err)
		if !strings.Contains(string(text), old) {
			t.Fatalf("%s has no %q", name, old)
		}
		assert.Must(t, os.WriteFile(filepath.Join(root, name), []byte(strings.Replace(string(text), old, new, 1)), 0o600))
	}
	o := options{root: root, out: t.Output(), parallel: 2}
	judge := func(want report, problem string) {
		t.Helper()
		want.pkg = "total"
		got, err := o.run(t.Context())
		assert.Equal(t, total(got), want)
		if err == nil && problem != "" || err != nil && (problem == "" || !strings.Contains(err.Error(), problem)) {
			t.Errorf("got error %v, want %q", err, problem)
		}
	}
	lines := func() int {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(root, ".cache/mutants/results.jsonl"))
		assert.Must(t, err)
		return strings.Count(string(text), `"Verdict"`)
	}

	judge(report{all: 9, judged: 9, equivalent: 1, noticed: 4}, "")
	judge(report{all: 9, judged: 9, equivalent: 1, noticed: 4}, "")
	if n := lines(); n != 9 {
		t.Errorf("%d mutants were judged, want each once", n)
	}

	// What noticed the mutants of Max is as it was, and so are its mutants.
	replace("m/m_test.go", "{ Count(2) }", "{\n\tif Count(2) != 2 {\n\t\tt.Error()\n\t}\n}")
	replace("m/m.go", "return 1 }", "return 2 }")
	judge(report{all: 9, judged: 9, equivalent: 1, noticed: 7}, "")

	replace(list, "a <= b", "a >= b")
	judge(report{all: 9, judged: 9, equivalent: 0, noticed: 7}, "no mutant is like this entry")
	replace(list, "off by one: `a < b` -> `a >= b`", "condition negated: `a < b` -> `a >= b`")
	judge(report{all: 9, judged: 9, equivalent: 0, noticed: 7}, "a test notices")
	replace(list, "Either is right if they are equal.", "")
	judge(report{}, "has no reason")
}

// TestNoticed shows each way in which a mutant can be noticed or not.
func TestNoticed(t *testing.T) {
	t.Parallel()
	root := write(t, map[string]string{
		"m/m.go": `package m

var kept [][]byte

func Ends(n int) {
	for n != 0 {
		n--
	}
}

func Fits(full bool) {
	for !full {
		kept = append(kept, make([]byte, 1<<20))
		clear(kept[len(kept)-1])
		full = len(kept) > 2
	}
}
`,
		"m/m_test.go": `package m

import "testing"

func TestEnds(t *testing.T) { Ends(3) }

func TestFits(t *testing.T) { Fits(false) }

func TestFails(t *testing.T) { t.Error("also without a mutant") }
`,
	})
	o := options{root: root, out: t.Output(), parallel: 2}
	reports, err := o.run(t.Context())
	assert.Must(t, err)
	got := total(reports)
	if got.timedOut == 0 || got.noticed == got.timedOut || got.noticed == got.judged {
		t.Errorf("got %+v, want mutants that time out, that need too much memory, and that survive", got)
	}
}

// Every entry of the list of equivalents is a mutant of the code as it is now.
func TestEquivalentsAreMutants(t *testing.T) {
	t.Parallel()
	list, err := readEquivalents("equivalent.txt")
	assert.Must(t, err)
	pkgs := map[string]bool{}
	for _, e := range list {
		file, _, _ := strings.Cut(e.mutant, " ")
		pkgs[path.Dir(file)] = true
	}
	for pkg := range pkgs {
		files, _, err := load("../../..", pkg)
		assert.Must(t, err)
		var mutants []*mutant
		for _, src := range files {
			mutants = append(mutants, findMutants(src)...)
		}
		assert.NoError(t, stale(list, pkg, mutants, nil))
	}
}
