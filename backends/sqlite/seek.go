package sqlite

import "github.com/goferry/goferry/internal/store/bundled"

var _ bundled.Seeker = engine{}

// SeekLogs implements [bundled.Seeker]. A cursor of ListLogs is the first key to list.
func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return prefix
	}
	return keyAfter(after)
}
