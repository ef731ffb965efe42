package sqlite

import "github.com/goferry/goferry/internal/stable/hint"

var _ hint.Seeker = engine{}

// SeekLogs implements [hint.Seeker]. A cursor of ListLogs is the first key to list.
func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return prefix
	}
	return keyAfter(after)
}
