package sim

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/picture"
)

// explain returns the text of a failure, with the path of a picture of the history if there is one.
func explain(test string, v *kit.Violation) string {
	text := describe(v)
	if v.History == nil || len(v.History.Steps) == 0 {
		return text
	}
	path, err := draw(test, v)
	if err != nil {
		return text + "The picture could not be drawn: " + err.Error()
	}
	return text + "Picture: " + path
}

// describe returns the text of a failure without the picture.
func describe(v *kit.Violation) string {
	if v.History == nil || len(v.History.Steps) == 0 {
		return "sim: " + v.Error()
	}
	return fmt.Sprintf("sim: %v\n%s", v, table(v.History))
}

// table returns a history as text, one line for each step.
func table(h *kit.History) string {
	var rows [][]string
	var used []int
	for _, s := range h.Steps {
		marker := "clear"
		if s.After.Pending {
			marker = "pending"
		}
		remarks := []string{s.Returned}
		if len(s.Out) > 0 {
			remarks = append(remarks, "on its way: "+strings.Join(s.Out, ", "))
		}
		rows = append(rows, []string{
			s.Who, does(h, s), answer(h, s), letters(h, s.After.Log), letters(h, s.After.View), marker, strings.Trim(strings.Join(remarks, "; "), "; "),
		})
		used = append(used, h.Numbers(s.IDs)...)
	}
	slices.Sort(used)
	legend := fmt.Sprintf("The key is %q", fmt.Sprint(h.Key))
	for _, n := range slices.Compact(used) {
		if id := fmt.Sprint(h.ID(n)); n < maxLegend && id != letter(n) {
			legend += fmt.Sprintf(", %s is %q", letter(n), id)
		}
	}
	return picture.Text([]string{"who", "does", "answer", "log", "view", "marker", ""}, rows) + legend + ".\n"
}

// draw draws a history that breaks a law into a new file. The user may remove the file.
func draw(test string, v *kit.Violation) (path string, err error) {
	file, err := os.CreateTemp("", "goferry-history-*.html")
	if err != nil {
		return "", err
	}
	return file.Name(), errors.Join(pictureOf(test, v).HTML(file), file.Close())
}

func pictureOf(test string, v *kit.Violation) picture.Picture {
	p := picture.Picture{
		Title: test, About: []string{"To fix: " + v.Law.Fix}, Again: "go test -run '" + test + "'",
		Law: v.Law.Name, Broken: v.Text,
	}
	for _, s := range v.History.Steps {
		if s.Who != "" && !slices.Contains(p.Lanes, s.Who) {
			p.Lanes = append(p.Lanes, s.Who)
		}
		p.Steps = append(p.Steps, picture.Step{
			Lane: s.Who, Kind: kindOf(s), Does: does(v.History, s), Answer: answer(v.History, s), Network: s.Out,
			Store: []string{fmt.Sprintf("%q: pending: %v\n  log  %s\n  view %s",
				fmt.Sprint(v.History.Key), s.After.Pending, letters(v.History, s.After.Log), letters(v.History, s.After.View))},
		})
	}
	return p
}

func kindOf(s kit.Step) picture.Kind {
	switch {
	case strings.HasPrefix(s.Event, "crashes"):
		return picture.Crash
	case strings.HasPrefix(s.Event, "lands"):
		return picture.Late
	case s.Event != "":
		return picture.Trouble
	case s.Op == string(kit.Read), s.Op == string(kit.Missing), s.Op == string(kit.List):
		return picture.Read
	}
	return picture.Write
}

// does returns what happened in a step, such as "commit [a]" or "project [a] - crashes, write
// delayed".
func does(h *kit.History, s kit.Step) string {
	text := s.Op
	if len(s.IDs) > 0 {
		text += " " + letters(h, s.IDs)
	}
	if s.Event != "" {
		text += " - " + s.Event
	}
	return strings.TrimPrefix(text, " - ")
}

func answer(h *kit.History, s kit.Step) string {
	if s.Answered == nil {
		return s.Answer
	}
	return strings.TrimSpace(letters(h, s.Answered) + " " + s.Answer)
}

const (
	// maxSpelledOut is the length of the longest list that a table shows letter by letter.
	maxSpelledOut = 8
	// maxLegend is how many letters a legend explains. No script has more entries.
	maxLegend = 64
)

// letter returns the letter for an identity in a history: a for that of the first input. After z come a2, b2 and so on.
func letter(n int) string {
	const alphabet = 26

	name := string(rune('a' + n%alphabet))
	if n >= alphabet {
		name += strconv.Itoa(n/alphabet + 1)
	}
	return name
}

// letters returns the letters of ids. It sorts a long list and joins its runs, as in [a..h j..v2]. So nothing is left
// out, and lists with different entries never look the same.
func letters(h *kit.History, ids []any) string {
	numbers := h.Numbers(ids)
	isLong := len(numbers) > maxSpelledOut
	if isLong {
		slices.Sort(numbers)
	}

	var runs []string
	for len(numbers) > 0 {
		length := 1
		for isLong && length < len(numbers) && numbers[length] == numbers[0]+length {
			length++
		}

		run := letter(numbers[0])
		if length > 1 {
			run += ".." + letter(numbers[length-1])
		}
		runs = append(runs, run)
		numbers = numbers[length:]
	}
	return fmt.Sprint(runs)
}
