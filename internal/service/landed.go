package service

import (
	"strings"

	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/store/logproof"
)

// landedRequests is the landed.Proof of the fold. With it, a request that has failed without an entry is not decided again
// after the later requests of its batch.
func landedRequests(_ envelope.Store, _, next, now stream) []string {
	ids := logproof.Landed(next.Log, now.Log, hasSameCommand)

	// The entry of a routed command that was rejected has a suffix, which its request lacks.
	for i, id := range ids {
		if strings.HasPrefix(id, reservedPrefix) {
			ids[i] = strings.TrimSuffix(id, envelope.RejectedSuffix)
		}
	}
	return ids
}

// hasSameCommand reports whether two entries with one ID come from the same command, and so lead to the same state.
func hasSameCommand(ours, stored *envelope.Entry) bool { return ours.Command.Equal(stored.Command) }
