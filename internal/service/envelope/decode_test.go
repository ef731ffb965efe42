package envelope

import "testing"

// The shortcut gives what encoding/json gives, also for a head with any one byte changed or removed.
func TestPlainHead(t *testing.T) {
	t.Parallel()

	heads := []string{
		`{"version":10,"state":{"a":["}",1],"state":null}}`,
		`{"version":0,"state":15}`,
		`{"version":1,"state":{},"start":3}`,
		`{"version":1,"state":"x","previous":{"version":0,"offset":1,"state":{}}}`,
	}
	shortcuts := 0

	for _, head := range heads {
		for i := range head {
			for _, replacement := range []string{head[i : i+1], "", " ", "+", "-", "0", `"`, ",", "}", "]", `\`} {
				stored := []byte(head[:i] + replacement + head[i+1:])

				got, ok := plainHead(stored)
				if !ok {
					continue
				}

				shortcuts++
				if want, err := strictHeads.Decode(stored); err != nil || got != want {
					t.Errorf("%s: got %+v, want %+v, %v", stored, got, want, err)
				}
			}
		}
	}

	if shortcuts == 0 {
		t.Error("no head took the shortcut")
	}
}
