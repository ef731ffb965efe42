package postgres

import "github.com/goferry/goferry/internal/stable/hint"

var _ hint.Seeker = engine{}

// SeekLogs implements [hint.Seeker]. The cursor of ListLogs is the first key that it may return.
func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return prefix
	}

	return keyAfter(after)
}
