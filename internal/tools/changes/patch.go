package changes

import (
	"fmt"
	"strconv"
	"strings"
)

// parsePatch returns the changed lines of each file in a patch that has no context lines.
func parsePatch(patch string) (map[string][]span, error) {
	lines := map[string][]span{}
	file := ""
	inHeader := false // Outside a header, "+++ " is an added line that begins with "++ ".

	for line := range strings.SplitSeq(patch, "\n") {
		switch {
		case strings.HasPrefix(line, "diff --git "):
			inHeader = true

		case inHeader && strings.HasPrefix(line, "+++ "):
			inHeader = false
			name, err := parseFileName(strings.TrimPrefix(line, "+++ "))
			if err != nil {
				return nil, fmt.Errorf("changes: parse %q: %w", line, err)
			}
			file = name

		case file != "" && strings.HasPrefix(line, "@@ "):
			changed, err := parseHunk(line)
			if err != nil {
				return nil, fmt.Errorf("changes: parse %q: %w", line, err)
			}
			lines[file] = append(lines[file], changed)
		}
	}
	return lines, nil
}

// parseFileName returns the new name in a file's header, or "" if the file was deleted.
func parseFileName(name string) (string, error) {
	name = strings.TrimSuffix(name, "\t") // Git adds a tab to a name that contains a space.
	if name == "/dev/null" {
		return "", nil
	}

	if strings.HasPrefix(name, `"`) {
		unquoted, err := strconv.Unquote(name)
		if err != nil {
			return "", err
		}
		name = unquoted
	}
	return strings.TrimPrefix(name, "b/"), nil
}

// parseHunk returns the new lines of a hunk with a header such as "@@ -7,2 +9,3 @@".
func parseHunk(header string) (span, error) {
	_, added, _ := strings.Cut(header, " +")
	added, _, _ = strings.Cut(added, " ")
	if !strings.Contains(added, ",") {
		added += ",1"
	}

	var first, count int
	if _, err := fmt.Sscanf(added, "%d,%d", &first, &count); err != nil {
		return span{}, err
	}

	if count == 0 {
		// Lines were deleted after the line first.
		return span{first: first, last: first + 1}, nil
	}
	return span{first: first, last: first + count - 1}, nil
}
