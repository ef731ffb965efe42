package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/picture"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// A report shows so many bytes of a cell of its table, and of the record.
const maxCell, maxRecord = 80, 600

// report describes a history that has broken a law.
func (p *contentsPlan[K, I, ID]) report(verdict kit.Verdict) string {
	var text strings.Builder
	fmt.Fprintf(&text, "sim: %v\n", verdict.Broken)
	for n, input := range p.inputs {
		fmt.Fprintf(&text, "%s is %s\n", letter(n), snapshot.Input(input))
	}

	var rows [][]string
	for _, step := range verdict.Steps {
		rows = append(rows, []string{step.Who, p.does(step), snapshot.Shorten(step.Answer, maxCell), snapshot.Shorten(step.Returned, maxCell)})
	}
	if len(rows) > 0 {
		text.WriteString(picture.Text([]string{"who", "does", "marker, or error", ""}, rows))
	}

	if verdict.Record != nil {
		fmt.Fprintf(&text, "The record is %s\n", snapshot.OfHeld(verdict.Record).Cut(maxRecord))
	}
	fmt.Fprintf(&text, "The key is %q. %s", fmt.Sprint(p.key), reach.ReplayAdvice)
	return text.String()
}

// does returns what happened in a step, such as "read for [b]" or "commit [a b] - reply lost".
func (p *contentsPlan[K, I, ID]) does(step kit.Step) string {
	text := step.Op
	if len(step.IDs) > 0 {
		if step.Op == string(kit.Read) {
			text += " for"
		}
		text += fmt.Sprint(" ", p.letters(step.IDs))
	}
	if step.Event != "" {
		text += " - " + step.Event
	}
	return text
}

// letters returns the letter of each ID, or the ID itself if no input has it.
func (p *contentsPlan[K, I, ID]) letters(ids []any) []string {
	names := make([]string, len(ids))
	for i, id := range ids {
		if n := slices.Index(p.ids, id.(ID)); n >= 0 {
			names[i] = letter(n)
		} else {
			names[i] = snapshot.Text(id)
		}
	}
	return names
}

// contentsTally is what the histories of the subtest "contents" have reached.
type contentsTally struct {
	histories, mostInputs int
	commits, checks       int
}

func (c *contentsTally) add(inputs int, verdict kit.Verdict) {
	c.histories++
	c.mostInputs = max(c.mostInputs, inputs)
	c.commits += verdict.Commits
	c.checks += verdict.Checks
}

// report logs the counts. It fails the test if the inputs were of no use.
func (c *contentsTally) report(t *testing.T) {
	t.Helper()
	t.Logf("sim: %d histories reached %d commits and %d calls of Invariant; the most distinct IDs in one were %d",
		c.histories, c.commits, c.checks, c.mostInputs)

	const enoughToJudge = 10 // Fewer histories may be trivial by chance.
	switch {
	case c.histories < enoughToJudge:
	case c.commits == 0:
		t.Error("sim: the step accepted no input that Kit.InputFor drew, so nothing was tested.\n" +
			"To fix: Also draw inputs that the step accepts for the zero record, or return nil for that record.")
	case c.mostInputs == 1:
		t.Error("sim: all inputs that Kit.InputFor drew for a key had the same ID, so only the first was tested.\n" +
			"To fix: Draw the ID too, from many values.")
	}
}
