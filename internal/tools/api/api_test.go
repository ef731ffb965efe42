package main

import (
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/goferry/goferry/internal/assert"
)

// edited commits a small repository, then replaces pairs of texts in its files and their names.
func edited(t *testing.T, pairs ...string) tree {
	t.Helper()
	text, err := os.ReadFile("testdata/repository.txtar")
	assert.Must(t, err)
	write := func(text string) tree {
		files, err := txtar.FS(txtar.Parse([]byte(text)))
		assert.Must(t, err)
		dir := t.TempDir()
		assert.Must(t, os.CopyFS(dir, files))
		return tree(dir)
	}
	old, root := write(string(text)), write(strings.NewReplacer(pairs...).Replace(string(text)))
	for _, args := range []string{"init", "add .", "-c user.name=test -c user.email=test@example.com commit --no-gpg-sign -m release"} {
		_, err := old.run(".", "git", strings.Fields(args)...)
		assert.Must(t, err)
	}
	assert.Must(t, os.Rename(old.path(".git"), root.path(".git")))
	return root
}

func wantProblems(t *testing.T, root tree, r release, want ...string) {
	t.Helper()
	err := check(io.Discard, root, t.TempDir(), []release{r})
	for _, text := range want {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

func TestCompatibleChangesPass(t *testing.T) {
	t.Parallel()
	root := edited(t, "N int", "N, Added int", "Private", "Renamed", "example_test.go", "renamed_test.go")
	assert.Must(t, check(io.Discard, root, t.TempDir(), []release{{commit: "HEAD", examples: true}}))
}

func TestBreaksFail(t *testing.T) {
	t.Parallel()
	tests := []struct{ old, now, want string }{
		{"Read(K)", "Read(K, int)", "p: Store.Read: changed"},
		{"Open()", "Open(); Close()", "p: Engine.Close: added"},
		{"N int", "N int; more []int", "p: Round: old is comparable"},
		{"T any", "T comparable", "p: Keep: changed"},
		{"Field", "Renamed", "p: Alias.Field: removed"},
		{"Nested", "Renamed", "nested: Nested: removed"},
		{"cmd/tool", "cmd/renamed", "cmd/tool: *: removed"},
		{"42", "43", "FAIL: Example"}, // Changes the current example too: only the released one fails.
	}
	var pairs, want []string
	for _, test := range tests {
		pairs, want = append(pairs, test.old, test.now), append(want, test.want)
	}
	wantProblems(t, edited(t, pairs...), release{commit: "HEAD", examples: true}, want...)
}

func TestMovedTypesAreCompared(t *testing.T) {
	t.Parallel()
	move := []string{
		"type Moved int // Defined.", "type Moved = impl.Moved", "func (Moved) Method() {}", "",
		"struct{ Item V } // Defined.", "= impl.Box[V]",
	}
	r := release{commit: "HEAD"}
	assert.Must(t, check(io.Discard, edited(t, move...), t.TempDir(), []release{r}))
	broken := append(move, "(m Moved) Method", "(m Moved) Renamed", "Use(Moved)", "Use(*Moved)", "= 7", "= 8", "Item V } // Target.", "}")
	wantProblems(t, edited(t, broken...), r, "p: Moved.Method: removed", "p: Use: changed", "p: Value: changed", "p: Box.Item: removed")
}

func TestExceptionsAreExact(t *testing.T) {
	t.Parallel()
	root := edited(t, "Answer", "Renamed")
	r := release{commit: "HEAD", exceptions: exceptions{"p": {"Answer"}}, examples: true, skipExamples: []string{"p"}}
	assert.Must(t, check(io.Discard, root, t.TempDir(), []release{r}))
	r.exceptions = exceptions{"nested": {"Answer"}}
	wantProblems(t, root, r, "p: Answer: removed", "nested: Answer: compatible")
}

func TestMissingReleaseFails(t *testing.T) {
	t.Parallel()
	wantProblems(t, edited(t), releases[0], "git fetch --unshallow")
}

func TestOnlyTheFirstReleaseHasExceptions(t *testing.T) {
	t.Parallel()
	for i, r := range releases {
		if i > 0 && len(r.exceptions) > 0 {
			t.Errorf("%.7s has exceptions", r.commit)
		}
		for _, dir := range r.skipExamples {
			if len(r.exceptions[dir]) == 0 {
				t.Errorf("%.7s skips the examples of %s, which has no exception", r.commit, dir)
			}
		}
	}
}

// The table in docs/upgrading.md numbers exactly the commits of releases, and the changelog has a heading for each number.
func TestReleasesAreDocumented(t *testing.T) {
	t.Parallel()
	listed := func(page, pattern string) (found []string) {
		text, err := os.ReadFile("../../../" + page)
		assert.Must(t, err)
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
			found = append(found, match[1])
		}
		return found
	}

	var commits []string
	for _, r := range releases {
		commits = append(commits, r.commit[:7])
	}
	assert.EqualSlices(t, listed("docs/upgrading.md", "(?m)^\\| \\d\\S* \\| `([0-9a-f]{7})"), commits) // A name may have more digits.

	// "make release" writes the heading v0.8.0 for the release 0.8.
	headings := listed("CHANGELOG.md", `(?m)^## v?(\d+\.\d+\S*?)(?:\.0)? - `)
	slices.Reverse(headings)
	if len(headings) == len(commits)+1 { // The commit that makes a release cannot list itself.
		headings = headings[:len(commits)]
	}
	assert.EqualSlices(t, headings, listed("docs/upgrading.md", `(?m)^\| (\d\S*) \| `))
}

func TestExceptionsAreDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../CHANGELOG.md")
	assert.Must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Exceptions\n")
	section, _, _ = strings.Cut(section, "\n## ")
	documented := exceptions{}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.+?)` \\| `(.+?)` \\| \\S.* \\|$").FindAllStringSubmatch(section, -1) {
		documented[row[1]] = append(documented[row[1]], strings.Split(row[2], "`, `")...)
		slices.Sort(documented[row[1]])
	}
	if !maps.EqualFunc(documented, redefined, slices.Equal) {
		t.Errorf("CHANGELOG.md has replacements for\n%v\nwant\n%v", documented, redefined)
	}
}
