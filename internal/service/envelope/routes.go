package envelope

import (
	"crypto/sha256"
	"fmt"
	"slices"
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
	// GoTypePrefix starts the Type of a command whose destination was not open at the commit. The rest
	// names its Go type, because only the destination knows the names of its variants.
	GoTypePrefix = "goferry:type:"
)

// Send is a command that a route sends for an entry.
type Send struct {
	Route      string  `json:"route"`
	Service    string  `json:"service"`
	To         string  `json:"to"`
	Due        int64   `json:"due,omitempty"` // Unix seconds; zero unless it is a timer
	Command    Value   `json:"command,omitzero"`
	IfAccepted []Value `json:"ifAccepted,omitempty"`
	IfRejected []Value `json:"ifRejected,omitempty"`
}

// Timer is a [Send] apart from its entry. The entry of a slot has one as the JSON of its command.
type Timer struct {
	ID    string `json:"id"`
	From  string `json:"from"`
	Cause Cause  `json:"cause,omitzero"`
	Send
}

// Cause is the entry that sent a command. It is zero in a timer that release 0.6 has scheduled.
type Cause struct {
	// ID is set only for a timer. Until any other command is answered, its sender cannot be purged.
	ID     string `json:"id"`
	Offset int64  `json:"offset"`
	Time   int64  `json:"time"`
}

// Erased reports whether the sender has been deleted or purged since c. log must have been read for any
// c.ID. A purge leaves no trace, so it goes unnoticed once the new log is trimmed beyond c.Offset.
func (c Cause) Erased(log Log) bool {
	if c == (Cause{}) { // The deletion may be older than the timer. That release applies its reply too.
		return false
	}
	if c.ID == "" || c.Offset < max(log.First, log.State.Start) {
		return c.Offset < log.State.Start
	}
	row, found := log.Find(c.ID)
	return !found || row.Pos != c.Offset || !row.Trimmed && row.Entry.Time != c.Time
}

// SendsOf returns the commands of a route, in the order of their IDs. stored is false if the build
// that committed e did not run the route, so that its rule must be run now.
func (e *Entry) SendsOf(route string) (sends []Send, stored bool) {
	for _, s := range e.Sends {
		if s.Route == route {
			sends = append(sends, s)
		}
	}
	return sends, slices.Contains(e.Routes, route)
}

// HasMail reports whether e stores a message or a command that view delivers.
func (e *Entry) HasMail(view string) bool {
	if route, ok := strings.CutPrefix(view, RoutePrefix); ok {
		return slices.ContainsFunc(e.Sends, func(s Send) bool { return s.Route == route })
	}
	return len(e.Messages) > 0
}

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
