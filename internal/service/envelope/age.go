package envelope

import (
	"bytes"
	"strconv"
	"strings"
)

// SenderOf returns the service whose route has sent the command, timer or reply with this ID, or "" for a
// [MessageID]. delivered is false for any other ID.
func SenderOf(id string) (service string, delivered bool) {
	for _, prefix := range []string{RoutePrefix, TimerPrefix} {
		if rest, ok := strings.CutPrefix(id, prefix); ok {
			service, _, delivered = strings.Cut(rest, ":")
			return service, delivered
		}
	}
	hash, ok := strings.CutPrefix(id, "goferry:")
	return "", ok && len(hash) == 32 && strings.Trim(hash, "0123456789abcdef") == ""
}

// TimeOf returns the Time of a stored entry without decoding the rest. Every release writes it first.
func TimeOf(stored []byte) (int64, error) {
	if rest, ok := bytes.CutPrefix(stored, []byte(`{"time":`)); ok {
		if at, err := strconv.ParseInt(string(rest[:max(0, bytes.IndexAny(rest, ",}"))]), 10, 64); err == nil {
			return at, nil
		}
	}
	return 0, ErrForeign
}
