package snapshot

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Difference names the first part in which two snapshots differ, with both values: "state.Seats[2] was 1, and is now 0".
// root is the name of the whole value.
//
// If the snapshots are equal, it names the first few differences that [Value.Equal] ignores, because it cannot know
// which of them matters. It returns "" if there are none either.
func Difference(root string, before, after Value) string {
	c := comparison{wanted: 1}
	if before.Equal(after) {
		c = comparison{wanted: 3, exact: true}
	}

	c.compare(root, *before.root, *after.root)
	return strings.Join(c.found, "; ")
}

type comparison struct {
	exact  bool // Also look at nodes with equal hashes.
	wanted int
	found  []string
}

var absent = node{text: "absent"}

func (c *comparison) compare(path string, before, after node) {
	if len(c.found) == c.wanted || before.hash == after.hash && !c.exact {
		return
	}

	known := len(c.found)
	if before.shape == after.shape && (before.shape != boxed || before.text == after.text) {
		c.compareParts(path, before, after)
	}

	differs := before.hash != after.hash || before.text != after.text || before.remark != after.remark
	if differs && len(c.found) == known {
		was, is := contrast(before, after)
		c.found = append(c.found, fmt.Sprintf("%s was %s, and is now %s", Shorten(path, maxValue), was, is))
	}
}

func (c *comparison) compareParts(path string, before, after node) {
	if before.shape == mapping {
		c.compareEntries(path, before, after)
		return
	}

	for i := range max(len(before.parts), len(after.parts)) {
		step := ""
		switch before.shape {
		case structure:
			step = "." + before.part(i).name
		case list:
			step = fmt.Sprintf("[%d]", i)
		}
		c.compare(path+step, before.part(i), after.part(i))
	}
}

func (c *comparison) compareEntries(path string, before, after node) {
	pairs := map[string]*[2]node{}
	for side, whole := range []node{before, after} {
		for _, part := range whole.parts {
			if pairs[part.name] == nil {
				pairs[part.name] = &[2]node{absent, absent}
			}
			pairs[part.name][side] = part
		}
	}

	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		c.compare(path+"["+key+"]", pairs[key][0], pairs[key][1])
	}
}

func (n node) part(i int) node {
	if i >= len(n.parts) {
		return absent
	}
	return n.parts[i]
}

// contrast returns short texts of two nodes, which include the first byte that differs.
func contrast(before, after node) (was, is string) {
	was, is = before.String(), after.String()
	if was == is {
		was, is = withRemark(was, before.remark), withRemark(is, after.remark)
	}

	common := 0
	for common < min(len(was), len(is)) && was[common] == is[common] {
		common++
	}

	const context = maxValue / 4
	if common > context && max(len(was), len(is)) > maxValue {
		was = ellipsis + strings.ToValidUTF8(was[common-context:], "")
		is = ellipsis + strings.ToValidUTF8(is[common-context:], "")
	}
	return Shorten(was, maxValue), Shorten(is, maxValue)
}

func withRemark(text, remark string) string {
	if remark == "" {
		return text
	}
	return text + " (" + remark + ")"
}
