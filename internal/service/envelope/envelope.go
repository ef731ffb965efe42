// Package envelope defines what package goferry stores. The format is described in
// docs/dev/formats.md, and every later release must read it.
//
// Users' values stay encoded inside an envelope. A build can therefore deduplicate requests and
// read checkpoints without knowing every type, and no callback can modify what is stored.
package envelope

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/projected"
)

// The types of the lower packages, for envelopes. Those packages copy rows often, so a row points to
// its entry, which is nil if it was trimmed.
type (
	Log   = backends.Log[Head, string, *Entry]
	Row   = backends.At[string, *Entry]
	Store = projected.TxStore[string, Head, string, *Entry]
	View  = projected.LogView[Store, string, string, Log]
)

// ReadMarks returns the offsets and checkpoints of a log. It omits the [Head], which may be large.
func ReadMarks(ctx context.Context, store Store, key string) (Log, error) {
	return store.Read(context.WithValue(ctx, callctx.NoStateKey{}, true), key)
}

// JSON is an immutable json.RawMessage.
type JSON string

// MarshalJSON returns j.
func (j JSON) MarshalJSON() ([]byte, error) { return []byte(j), nil }

// UnmarshalJSON sets j to data.
func (j *JSON) UnmarshalJSON(data []byte) error {
	*j = JSON(data)
	return nil
}

// Value is a command or an event. Type is empty unless it is a variant of an interface.
type Value struct {
	Type string `json:"type,omitempty"`
	Data JSON   `json:"data"`
	// Decoded, unless it is nil, is what Data decodes to. It refers to no mutable memory.
	Decoded any `json:"-"`
}

// Equal reports whether v and other are stored identically.
func (v Value) Equal(other Value) bool { return v.Type == other.Type && v.Data == other.Data }

// Entry is the result of one command. A compensation has no command, and an entry that was added only
// to store a state has no events either. Builds ignore fields that they do not know.
type Entry struct {
	_ deepcopy.Immutable `json:"-"`

	Time      int64     `json:"time"` // Unix microseconds
	From      string    `json:"from,omitempty"`
	Command   Value     `json:"command,omitzero"`
	Events    []Value   `json:"events,omitempty"`
	Rejection string    `json:"rejection,omitempty"`
	Detail    string    `json:"detail,omitempty"` // the text of an error that wrapped the rejection
	Messages  []Message `json:"messages,omitempty"`
	Metadata  JSON      `json:"metadata,omitempty"` // an object of strings; release 0.3 cannot read it
	// Routes names the routes that the committing build has run, and Sends is their result. Release
	// 0.3 cannot read them either.
	Routes []string `json:"routes,omitempty"`
	Sends  []Send   `json:"sends,omitempty"`
	// Unused says that no earlier entry of the key has had an effect. It is set only by a service that
	// removes keys, and only on an entry that is not the first and has no events.
	Unused bool `json:"unused,omitempty"`

	// Witness is set in a new entry that a delivery adds. Its commit must pass it on: see [Witnessed].
	Witness *hint.Witness `json:"-"`
	// Epoch is set in a new entry. It is the epoch of its service's cache of heads when the entry was made, so a head
	// of that or an earlier epoch lacks the entry's messages.
	Epoch uint64 `json:"-"`
}

// Witnessed returns hints with the witnesses of the entries that next adds.
func Witnessed(hints hint.Commit, next Log) hint.Commit {
	for _, row := range next.Added() {
		hints = hints.Witnessed(row.Entry.Witness)
	}
	return hints
}

// eachValue calls visit for every command and event in e.
func (e *Entry) eachValue(visit func(*Value)) {
	visitPair := func(command *Value, events []Value) {
		if !command.Equal(Value{}) {
			visit(command)
		}
		for i := range events {
			visit(&events[i])
		}
	}
	visitPair(&e.Command, e.Events)
	for i := range e.Messages {
		visitPair(&e.Messages[i].Command, e.Messages[i].Compensation)
	}
	for i := range e.Sends {
		visitPair(&e.Sends[i].Command, e.Sends[i].IfAccepted)
		visitPair(&Value{}, e.Sends[i].IfRejected)
	}
}

// Size estimates the memory that e holds, in bytes.
func (e *Entry) Size() int {
	size := 256 + len(e.From) + len(e.Rejection) + len(e.Detail)
	e.eachValue(func(v *Value) { size += 128 + 2*len(v.Data) }) // Decoded may be as large again.
	return size
}

// Message is a command for another key. If that rejects it, the message returns to the sender
// without the command, and the sender appends the compensation.
type Message struct {
	To           string  `json:"to"`
	Command      Value   `json:"command,omitzero"`
	Compensation []Value `json:"compensation,omitempty"`
	// Cause is set for a routed command and its reply. A compensation needs none, because its key cannot
	// be deleted until it has arrived.
	Cause Cause `json:"-"`
	// Metadata is for the entry that the message leads to. It is stored only once, in the sending entry.
	Metadata JSON `json:"-"`
}

// Head is the state after all entries of a key.
type Head struct {
	Version int  `json:"version"`
	State   JSON `json:"state"`
	// Previous is the last state that a build with another version wrote. That build resumes from
	// it, so two builds that alternate on a key do not rebuild it each time.
	Previous Snapshot `json:"previous,omitzero"`
	// Start is where rebuilds begin, with the zero state: after the last tombstone, or at the commit
	// that then used the key again. A release that does not know this field cannot decode the head,
	// and so cannot restore a deleted state from its entries.
	Start int64 `json:"start,omitempty"`
	// Deleted means that there is a tombstone, and that no entry after it has events.
	Deleted bool `json:"deleted,omitempty"`
}

// Snapshot is the state after the entries before Offset. The zero value is the initial state.
type Snapshot struct {
	Version int   `json:"version"`
	Offset  int64 `json:"offset"`
	State   JSON  `json:"state"`
}

// ZeroState stands for the zero value of any state type.
const ZeroState JSON = "null"

// ErrForeign is the error for a log that has entries but no [Head].
var ErrForeign = fmt.Errorf("%w: the log was not written by package goferry", backends.ErrUndecodable)
