package ferry

import (
	"fmt"
	"testing"
)

// Without the chance of the sample, the shares are known.
func TestSharesOfHotKeys(t *testing.T) {
	t.Parallel()
	var h HotKeys
	want := func(what string, n int, want string) {
		t.Helper()
		if got := fmt.Sprint(h.Hottest(n)); got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
	h.add("a", 100)
	h.add("b", 500)
	h.add("a", 200)
	h.add("c", 200)
	want("the first three", 5, "[{b 0.5} {a 0.3} {c 0.2}]")
	want("a negative number", -1, "[]")
	for i := range 29 {
		h.add(i, 24-i%2*8) // The coldest have 16 inputs.
	}
	total := 1000 + 15*24 + 14*16
	h.add("new", 1) // There is no room for it but that of one of the coldest, whose inputs it takes over.
	total++
	if got := h.Hottest(100); len(got) != 32 || got[18].Key != "new" || got[18].Share != 17/float64(total) {
		t.Errorf("a new key: got %v, want it before those with 16 inputs", got)
	}
	h.add("b", 4096-total)
	if got, want := h.Hottest(1)[0], (HotKey{"b", float64(500+4096-total) / 4096}); got != want {
		t.Errorf("before it fades: got %v, want %v", got, want)
	}
	h.add("late", 1003) // The others have half of what they had.
	if got, want := h.Hottest(2)[1], (HotKey{"late", float64(16/2+1003) / float64((4096+1003)/2)}); got != want {
		t.Errorf("faded: got %v, want %v", got, want)
	}
}
