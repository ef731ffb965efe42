package tablecheck

import (
	"strings"
	"testing"
)

func TestHiddenDifference(t *testing.T) {
	t.Parallel()
	start := strings.Repeat("l", 100)
	one, two := start+"1@example.com", start+"2@example.com"

	for want, names := range map[string][]rowName{
		"": {{start + "1", "a"}, {start + "2", "a"}},
		"\nThe keys differ after 100 bytes: \"1@exampl\" and \"2@exampl\"": {{one, "a"}, {two, "a"}},
		"\nThe IDs differ after 100 bytes: \"1@exampl\" and \"2@exampl\"":  {{"a", one}, {"a", two}},
	} {
		if got := hiddenDifference(names); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
