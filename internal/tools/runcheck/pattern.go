package main

import (
	"regexp"
	"strings"
)

// alternatives returns one pattern for each alternative in pattern, which keeps only that alternative of its group.
// For ^Test(A|B)$|C, these are ^Test(A)$, ^Test(B)$ and C.
func alternatives(pattern string) []string {
	var all []string
	if branches := split(pattern, '|'); len(branches) > 1 {
		for _, branch := range branches {
			all = append(all, alternatives(branch)...)
		}
		return all
	}

	start := 0 // Of the contents of the current group.
	for _, i := range outermost(pattern) {
		switch pattern[i] {
		case '(':
			start = i + 1
		case ')':
			if inner := alternatives(pattern[start:i]); len(inner) > 1 {
				for _, alternative := range inner {
					all = append(all, pattern[:start]+alternative+pattern[i:])
				}
			}
		}
	}

	if len(all) == 0 {
		return []string{pattern}
	}
	return all
}

// split cuts pattern at each separator that is outside of all groups, as go test does with | and /.
func split(pattern string, separator byte) []string {
	var parts []string
	start := 0
	for _, i := range outermost(pattern) {
		if pattern[i] == separator {
			parts = append(parts, pattern[start:i])
			start = i + 1
		}
	}
	return append(parts, pattern[start:])
}

// outermost returns the indexes of the bytes that are not escaped, in a character class or within a group.
// They include the parentheses of the outermost groups.
func outermost(pattern string) []int {
	var indexes []int
	depth, inClass := 0, false

	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case c == '[' || inClass:
			inClass = c != ']'
		default:
			if c == ')' {
				depth--
			}
			if depth == 0 {
				indexes = append(indexes, i)
			}
			if c == '(' {
				depth++
			}
		}
	}
	return indexes
}

// selector has one regular expression for each level of a test's name.
type selector []*regexp.Regexp

// compileSelector takes one result of [alternatives].
func compileSelector(pattern string) (selector, error) {
	var s selector
	for _, level := range split(pattern, '/') {
		// Package testing replaces the spaces in names and in patterns alike.
		compiled, err := regexp.Compile(strings.ReplaceAll(level, " ", "_"))
		if err != nil {
			return nil, err
		}
		s = append(s, compiled)
	}
	return s, nil
}

// selects reports whether name matches every level. go test also starts the tests that match only the first levels, to
// look for their subtests, but these do not count.
func (s selector) selects(name string) bool {
	levels := strings.Split(name, "/")
	if len(levels) < len(s) {
		return false
	}

	for i, level := range s {
		if !level.MatchString(levels[i]) {
			return false
		}
	}
	return true
}
