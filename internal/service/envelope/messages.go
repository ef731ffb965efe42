package envelope

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// MessagesView is the name of the checkpoint that tracks the delivery of a key's messages.
const MessagesView = "goferry:messages"

// MessageID returns the idempotency key of the nth message of a row of key. It is part of the stored
// format. The time distinguishes the logs of a key that was deleted and used again.
func MessageID(key string, row Row, n int) string {
	sum := sha256.Sum256(fmt.Appendf(make([]byte, 0, 128), "%s\x00%s\x00%d\x00%d\x00%d", key, row.ID, row.Pos, row.Entry.Time, n))
	return "goferry:" + hex.EncodeToString(sum[:16])
}

// Rejected returns the entry that rejects the command of m, and returns any compensation to from.
func Rejected(time int64, from string, m Message, reason string) Entry {
	entry := Entry{Time: time, From: from, Command: m.Command, Rejection: reason, Metadata: m.Metadata}
	if len(m.Compensation) > 0 {
		entry.Messages = []Message{{To: from, Compensation: m.Compensation}}
	}
	return entry
}
