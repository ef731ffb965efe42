package mongodb

import "github.com/goferry/goferry/internal/store/bundled"

var _ bundled.Seeker = engine{}

func (e engine) SeekLogs(prefix, after string) string {
	if after == "" {
		return e.partition(prefix).root().ID // Escaping goes byte by byte, so it keeps prefixes.
	}

	return e.partition(after).head().ID
}
