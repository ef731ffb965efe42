package reach

import "fmt"

// Commits counts what a table has done with inputs that the step had accepted.
type Commits struct {
	Stored  int
	Refused int // These were refused in a commit that had no other input.

	// InRefusedBatch counts the other inputs that a refusal has kept from being stored. A history has no ferry that
	// would split their batch, so it cannot tell which of them were at fault.
	InRefusedBatch int
}

// Add adds other to c.
func (c *Commits) Add(other Commits) {
	c.Stored += other.Stored
	c.Refused += other.Refused
	c.InRefusedBatch += other.InRefusedBatch
}

// HasRefusals reports whether an input was refused, alone or with its batch.
func (c Commits) HasRefusals() bool { return c.Refused+c.InRefusedBatch > 0 }

// String returns the counts for a test's log.
func (c Commits) String() string {
	return fmt.Sprintf("%d stored, %d refused, %d more in refused batches", c.Stored, c.Refused, c.InRefusedBatch)
}
