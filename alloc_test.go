//go:build !race

package goferry_test

import (
	"strconv"
	"testing"

	"github.com/goferry/goferry"
)

// It counts the allocations of the whole process, so it is not parallel.
func TestAllocationsOfACommand(t *testing.T) {
	s, n := open(t, goferry.Memory(), bank()), 0
	got := testing.AllocsPerRun(2000, func() {
		n++
		if _, err := s.Submit(t.Context(), "k", strconv.Itoa(n), Deposit{}); err != nil {
			t.Fatal(err)
		}
	})
	if got > 46 {
		t.Errorf("allocations, including those of the store: got %v, want at most 46", got)
	}
}
