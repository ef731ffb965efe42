package main

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// result is the saved verdict on a mutant.
type result struct {
	Mutant  string // from mutant.hash
	Inputs  string // from result.fingerprint
	Verdict verdict
	Suite   string   `json:",omitempty"` // the package of the tests in By
	By      []string `json:",omitempty"` // the tests that noticed the mutant
}

// results are the verdicts of all runs, in a file that each is appended to at once. So a run that
// was interrupted goes on where it was.
type results struct {
	file  *os.File
	known map[string][]result // by mutant, the oldest first
}

// openResults reads the results that are known in dir.
func openResults(dir string) (*results, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, "results.jsonl"), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	r := &results{file: file, known: map[string][]result{}}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var one result
		if json.Unmarshal(lines.Bytes(), &one) == nil { // The last line may have been cut off.
			r.known[one.Mutant] = append(r.known[one.Mutant], one)
		}
	}
	return r, nil
}

// find returns the latest verdict on m that still holds.
func (r *results) find(m *mutant, suites []*judgingSuite) (verdict, bool) {
	for _, known := range slices.Backward(r.known[m.hash()]) {
		if now, err := known.fingerprint(suites); err == nil && now == known.Inputs {
			return known.Verdict, true
		}
	}
	return "", false
}

// add stores what the tests did with m. A cut off line before it stays alone.
func (r *results) add(m *mutant, j judgement, suites []*judgingSuite) error {
	one := result{Mutant: m.hash(), Verdict: j.verdict, Suite: j.suite, By: j.by}
	var err error
	if one.Inputs, err = one.fingerprint(suites); err != nil {
		return err
	}
	line, err := json.Marshal(one)
	if err != nil {
		return err
	}
	_, err = r.file.Write(append([]byte("\n"), line...))
	return err
}

// fingerprint returns a hash of what the verdict depends on: the tests that noticed the mutant, or
// all tests if none did. A survivor also depends on -quick, because a slower test may notice it.
func (r result) fingerprint(suites []*judgingSuite) (string, error) {
	hash := sha256.New()
	for _, s := range suites {
		if r.Verdict.noticed() && r.Suite != s.pkg {
			continue
		}
		in, err := s.inputs()
		if err != nil {
			return "", err
		}

		if r.Verdict.noticed() {
			fmt.Fprintln(hash, s.suite, in.fingerprint(r.By))
		} else {
			fmt.Fprintln(hash, s.suite, s.quick, in.fingerprintAll())
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:12]), nil
}

// equivalent is an entry of the list of mutants that change nothing that anybody could notice.
type equivalent struct {
	mutant string // as mutant.name returns it, with its line
	reason string
}

var blankLines = regexp.MustCompile(`\n(\s*\n)+`)

// readEquivalents reads the list. Entries are separated by blank lines, and those that begin with #
// are comments. The first two lines of an entry are the mutant as the report has it, and the others
// are the reason.
func readEquivalents(file string) ([]equivalent, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []equivalent
	for _, entry := range blankLines.Split(strings.TrimSpace(string(text)), -1) {
		if strings.HasPrefix(entry, "#") || entry == "" {
			continue
		}
		lines := strings.SplitN(entry, "\n", 3)
		if len(lines) < 3 || strings.TrimSpace(lines[2]) == "" {
			return nil, fmt.Errorf("%s: this entry has no reason:\n%s", filepath.Base(file), entry)
		}
		list = append(list, equivalent{mutant: lines[0] + "\n" + lines[1], reason: lines[2]})
	}
	return list, nil
}

// stale returns an error for each entry of list that is not right any more: no mutant of the package
// is like it, or the tests notice those that are. In judged are the mutants that have a verdict.
func stale(list []equivalent, pkg string, mutants []*mutant, judged map[*mutant]verdict) error {
	var problems []error
	for _, e := range list {
		file, _, _ := strings.Cut(e.mutant, " ")
		if filepath.Dir(file) != pkg {
			continue
		}
		alike := slices.DeleteFunc(slices.Clone(mutants), func(m *mutant) bool { return m.name() != e.mutant })
		noticed := func(m *mutant) bool { return judged[m].noticed() }
		switch {
		case len(alike) == 0:
			problems = append(problems, fmt.Errorf("no mutant is like this entry of the list of equivalents:\n%s", e.mutant))
		case !slices.ContainsFunc(alike, func(m *mutant) bool { return !noticed(m) }):
			problems = append(problems, fmt.Errorf("a test notices what the list of equivalents says nobody can:\n%s", e.mutant))
		}
	}
	return errors.Join(problems...)
}
