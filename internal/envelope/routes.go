package envelope

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// The names and IDs of routes are part of the stored format.
const (
	// RoutePrefix starts the checkpoint name of a route, and the IDs of its commands and replies.
	RoutePrefix = "goferry:route:"
	// TimerPrefix starts the IDs of timers and their replies.
	TimerPrefix = "goferry:timer:"
	// RejectedSuffix is added to the ID of a routed command if the destination rejects it. IDs outlast
	// their entries, so a sender that crashed before its reply learns the result even after a trim.
	RejectedSuffix = ":rejected"
	// ReplySuffix is added to the ID of a routed command for the entry that answers its sender.
	ReplySuffix = ":reply"
)

// Sends reports whether view delivers messages or routed commands, whose IDs remove duplicates.
func Sends(view string) bool { return view == MessagesView || strings.HasPrefix(view, RoutePrefix) }

// RoutedID returns the idempotency key of the nth command that a route of service sends for a row of key.
func RoutedID(service, route, key string, row Row, n int, timer bool) string {
	sum := sha256.Sum256([]byte(route + "\x00" + MessageID(key, row, n)))
	if timer {
		return fmt.Sprintf("%s%s:%x", TimerPrefix, service, sum[:16])
	}
	return fmt.Sprintf("%s%s:%x", RoutePrefix, service, sum[:16])
}

// FindRouted returns the entry of a routed command. log must have been read for both forms of id.
func FindRouted(log Log, id string) (Row, bool) {
	if row, ok := log.Find(id); ok {
		return row, true
	}
	return log.Find(id + RejectedSuffix)
}
