package explore

import "fmt"

// Law is a rule that every history is held to.
type Law string

// Violation is a law that was broken.
type Violation struct {
	Law  Law
	Text string
}

// Error names the law and says what happened.
func (v *Violation) Error() string { return fmt.Sprintf("sim: law %q broken: %s", v.Law, v.Text) }

// Coverage counts the situations that histories have been in, by name. A search that has not seen a
// situation says nothing about it.
type Coverage map[string]int

// Add adds the counts of other.
func (c Coverage) Add(other Coverage) {
	for name, n := range other {
		c[name] += n
	}
}

// Unseen returns those of the situations that were never seen.
func (c Coverage) Unseen(situations []string) (unseen []string) {
	for _, name := range situations {
		if c[name] == 0 {
			unseen = append(unseen, name)
		}
	}
	return unseen
}

// Brief returns the law and how it was broken, and nothing if v is nil.
func (v *Violation) Brief() string {
	if v == nil {
		return ""
	}
	return string(v.Law) + ": " + v.Text
}
