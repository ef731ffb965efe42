package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestViewSnippetsComeFromTheExample(t *testing.T) {
	t.Parallel()
	const file = "../projected/background_example_test.go"
	unindent := strings.NewReplacer("\t", "").Replace
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(t, "views.md"), -1)
	if len(blocks) == 0 {
		t.Fatal("views.md has no code")
	}
	for _, block := range blocks {
		if !strings.Contains(unindent(read(t, file)), unindent(block[1])) {
			t.Errorf("%s does not have\n%s", file, block[1])
		}
	}
}
