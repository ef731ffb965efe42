package changes_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/tools/changes"
)

const sixLines = "one\ntwo\nthree\nfour\nfive\nsix\n"

// repository is a temporary git repository.
type repository struct {
	t    *testing.T
	root string
}

// newRepository commits the named files, with six lines each, and tags the commit as "base".
func newRepository(t *testing.T, files ...string) repository {
	t.Helper()
	r := repository{t: t, root: t.TempDir()}
	r.git("init", "--initial-branch=main")
	for _, name := range files {
		r.write(name, sixLines)
	}
	r.commit()
	r.git("tag", "base")
	return r
}

func (r repository) git(args ...string) string {
	r.t.Helper()
	cmd := exec.Command("git", append([]string{"-c", "user.name=Test", "-c", "user.email=test@example.com"}, args...)...)
	cmd.Dir = r.root
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (r repository) commit() {
	r.t.Helper()
	r.git("add", ".")
	r.git("commit", "--message=Change")
}

func (r repository) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.root, name)
	assert.Must(r.t, os.MkdirAll(filepath.Dir(path), 0o755))
	assert.Must(r.t, os.WriteFile(path, []byte(text), 0o600))
}

// changed returns each changed file, followed by those of its first nine lines that are touched.
func (r repository) changed(base string) string {
	r.t.Helper()
	set, err := changes.Since(r.root, base)
	assert.Must(r.t, err)

	var files []string
	for _, file := range set.Files() {
		touched := ""
		for line := 1; line <= 9; line++ {
			if set.Touches(file, line, line) {
				touched += string(rune('0' + line))
			}
		}
		files = append(files, file+":"+touched)
	}
	return strings.Join(files, " ")
}

func TestEveryKindOfChangeCountsAndTheIndexIsLeftAlone(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "committed", "staged", "dir/unstaged", "deleted", "same")

	r.write("committed", strings.Replace(sixLines, "one", "1", 1))
	r.write(".gitignore", "ignored\n")
	r.commit()
	r.write("staged", strings.Replace(sixLines, "two", "2", 1))
	r.git("add", "staged")
	r.write("dir/unstaged", strings.Replace(sixLines, "three\nfour", "3\n4", 1))
	r.write("untracked", "a\nb")
	r.write("empty", "")
	r.write("ignored", "a\n")
	r.write("same", sixLines)
	assert.Must(t, os.Remove(filepath.Join(r.root, "deleted")))
	status := r.git("status", "--porcelain")

	assert.Equal(t, r.changed("base"), ".gitignore:1 committed:1 deleted: dir/unstaged:34 empty: staged:2 untracked:12")
	assert.Equal(t, r.git("status", "--porcelain"), status)
}

func TestADeletionTouchesItsNeighbours(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "first", "middle")

	r.write("first", strings.Replace(sixLines, "one\n", "", 1))
	r.write("middle", strings.Replace(sixLines, "three\nfour\n", "", 1))

	assert.Equal(t, r.changed("base"), "first:1 middle:23")
}

func TestARenameTouchesOnlyEditedLines(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "old")

	assert.Must(t, os.Rename(filepath.Join(r.root, "old"), filepath.Join(r.root, "new")))
	assert.Equal(t, r.changed("base"), "new: old:")

	r.commit()
	assert.Equal(t, r.changed("base"), "new: old:")

	r.write("new", strings.Replace(sixLines, "six", "6", 1))
	assert.Equal(t, r.changed("base"), "new:6 old:")
}

func TestARangeIsTouchedIfAnyOfItsLinesIs(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "file")
	r.write("file", strings.Replace(sixLines, "three", "3", 1))

	set, err := changes.Since(r.root, "base")
	assert.Must(t, err)

	assert.Equal(t, set.Touches("file", 1, 6), true)
	assert.Equal(t, set.Touches("file", 1, 2), false)
	assert.Equal(t, set.Touches("file", 4, 6), false)
	assert.Equal(t, set.Touches("other", 1, 6), false)
}

func TestLaterCommitsOfTheBaseBranchDoNotCount(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "file")
	r.write("theirs", "a\n")
	r.commit()

	r.git("switch", "--create", "topic", "base")
	assert.Equal(t, r.changed("main"), "")

	r.write("ours", "a\n")
	assert.Equal(t, r.changed("main"), "ours:1")
}

func TestPathsAreRelativeToTheRoot(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "outside", "dir/inside")
	r.write("outside", "a\n")
	r.write("dir/inside", "a\n")

	r.root = filepath.Join(r.root, "dir")
	assert.Equal(t, r.changed("base"), "inside:1")
}

func TestAnAddedLineIsNotMistakenForAHeader(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "file")

	r.write("file", "++ b/other\n"+sixLines+"@@ -1 +1 @@\n")

	assert.Equal(t, r.changed("base"), "file:18")
}

// The test sets a variable of the environment, so it is not parallel.
func TestGitConfigurationMakesNoDifference(t *testing.T) {
	names := []string{"b/a space", `b/quo"te`, "b/ü"}
	r := newRepository(t, names...)
	for _, name := range names {
		r.write(name, strings.NewReplacer("two", "2", "five", "5").Replace(sixLines))
	}
	const want = `b/a space:25 b/quo"te:25 b/ü:25`
	assert.Equal(t, r.changed("base"), want)

	settings := map[string]string{
		"color.ui":              "always",
		"core.quotePath":        "false",
		"diff.context":          "5",
		"diff.external":         "false",
		"diff.hidden.binary":    "true",
		"diff.hidden.textconv":  "false",
		"diff.interHunkContext": "5",
		"diff.mnemonicPrefix":   "true",
		"diff.noprefix":         "true",
		"diff.orderFile":        "missing",
	}
	for name, value := range settings {
		r.git("config", name, value)
	}
	r.write(".git/info/attributes", "* diff=hidden\n")
	t.Setenv("GIT_DIFF_OPTS", "--unified=3")

	assert.Equal(t, r.changed("base"), want)
}

func TestABadBaseIsAnError(t *testing.T) {
	t.Parallel()
	r := newRepository(t, "file")
	unrelated := strings.TrimSpace(r.git("commit-tree", "-m", "Unrelated", "HEAD^{tree}"))

	tests := []struct{ base, want string }{
		{"", "no base commit"},
		{"missing", `"missing" is not a commit`},
		{"--all", `"--all" is not a commit`},
		{unrelated, "no common ancestor"},
	}
	for _, test := range tests {
		_, err := changes.Since(r.root, test.base)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("base %q: got error %v, want %q", test.base, err, test.want)
		}
	}
}
