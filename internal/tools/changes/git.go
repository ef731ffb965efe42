package changes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// repository runs git in a working tree.
type repository struct {
	root  string
	index string // the path of a private index, or empty for the repository's own
}

// git runs a git command and returns its standard output.
func (r repository) git(args ...string) (string, error) {
	// These two settings have no command-line option.
	settings := []string{"-c", "diff.autoRefreshIndex=true", "-c", "core.splitIndex=false"}

	cmd := exec.Command("git", slices.Concat(settings, args)...)
	cmd.Dir = r.root
	cmd.Env = append(os.Environ(), "GIT_DIFF_OPTS=") // The variable would override --unified.
	if r.index != "" {
		cmd.Env = append(cmd.Env, "GIT_INDEX_FILE="+r.index)
	}

	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}

// diff compares the working tree with commit. It overrides every setting that affects the output.
func (r repository) diff(commit string, format ...string) (string, error) {
	fixed := []string{
		"diff", "--relative", "--text", "--no-color", "--no-ext-diff", "--no-textconv", "--src-prefix=a/", "--dst-prefix=b/",
		"--diff-algorithm=histogram", "--indent-heuristic", "--inter-hunk-context=0", "--submodule=short", "-l0", "-O" + os.DevNull,
	}
	return r.git(slices.Concat(fixed, format, []string{commit, "--"})...)
}

// withUntrackedFiles returns r with a private index in dir that also lists the untracked files. A diff
// then shows those files, and recognizes a rename that has not been staged.
func (r repository) withUntrackedFiles(dir string) (repository, error) {
	original, err := r.git("rev-parse", "--path-format=absolute", "--git-path", "index")
	if err != nil {
		return repository{}, err
	}

	r.index = filepath.Join(dir, "index")
	if err := copyIndex(strings.TrimSpace(original), r.index); err != nil {
		return repository{}, err
	}

	_, err = r.git("add", "--intent-to-add", ".")
	return r, err
}

// copyIndex copies an index with its modification time. Git needs that time to notice a file that was
// edited in the instant in which it was staged.
func copyIndex(from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := os.WriteFile(to, content, 0o600); err != nil {
		return err
	}
	return os.Chtimes(to, info.ModTime(), info.ModTime())
}
