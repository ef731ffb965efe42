package postgres

import "github.com/goferry/goferry/internal/stable/hint"

var _ hint.Seeker = engine{}

func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return prefix
	}

	return after + "\x01" // The smallest text that follows, as there is no NUL.
}
