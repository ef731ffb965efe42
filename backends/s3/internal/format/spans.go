package format

import (
	"cmp"
	"slices"
)

// Span is the lowest and the highest of some row numbers. It is empty if the first is above the second.
type Span [2]int64

// Len returns how many numbers s has.
func (s Span) Len() int64 { return max(s[1]-s[0]+1, 0) }

// Has reports whether s includes seq.
func (s Span) Has(seq int64) bool { return s[0] <= seq && seq <= s[1] }

// Within returns the numbers of s that other has too.
func (s Span) Within(other Span) Span { return Span{max(s[0], other[0]), min(s[1], other[1])} }

// Gone are the numbers of a key's removed rows. The spans ascend, and do not touch.
type Gone []Span

// Left returns how many numbers of s are not gone.
func (g Gone) Left(s Span) int64 {
	first, _ := slices.BinarySearchFunc(g, s[0], func(gone Span, seq int64) int { return cmp.Compare(gone[1], seq) })

	left := s.Len()
	for _, gone := range g[first:] {
		if gone[0] > s[1] {
			break
		}
		left -= gone.Within(s).Len()
	}
	return left
}

// Has reports whether the row with this number is gone.
func (g Gone) Has(seq int64) bool { return g.Left(Span{seq, seq}) == 0 }

// Within returns the numbers of g that s has too.
func (g Gone) Within(s Span) (within Gone) {
	for _, gone := range g {
		if common := gone.Within(s); common.Len() > 0 {
			within = append(within, common)
		}
	}
	return within
}

// Covers reports whether g has all numbers of other.
func (g Gone) Covers(other Gone) bool {
	return !slices.ContainsFunc(other, func(s Span) bool { return g.Left(s) > 0 })
}

// With returns g and more together. It does not modify g.
func (g Gone) With(more ...Span) Gone {
	all := slices.Concat(g, more)
	slices.SortFunc(all, func(a, b Span) int { return cmp.Compare(a[0], b[0]) })

	var joined Gone
	for _, s := range all {
		last := len(joined) - 1
		switch {
		case s.Len() == 0:
		case last >= 0 && s[0] <= joined[last][1]+1:
			joined[last][1] = max(joined[last][1], s[1])
		default:
			joined = append(joined, s)
		}
	}
	return joined
}
