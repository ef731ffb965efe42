package sqlite

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
)

func TestReleasedMigrationsAreUnchanged(t *testing.T) {
	t.Parallel()
	want := []string{
		"2fc28aa75b4d686e41a5423ba1b0ca5a9a7234e922a29b17079949dac146eca1", // Release 0.2.
		"ffd637509f78364ae80ba8c44b9d38252172c5dc895c71656ea0e1b88dd4a3a6", // Release 0.3.
	}
	var got []string
	for _, step := range migrations {
		got = append(got, fmt.Sprintf("%x", sha256.Sum256([]byte(step))))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got checksums %q, want %q: never edit a migration; append one, and its checksum here", got, want)
	}
}
