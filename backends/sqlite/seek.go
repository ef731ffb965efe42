package sqlite

import "github.com/goferry/goferry/internal/stable/hint"

var _ hint.Seeker = engine{}

func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return prefix
	}

	return after + "\x00" // The smallest text that follows.
}
