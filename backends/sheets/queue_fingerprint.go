package sheets

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// legacyMarker, followed by the task id, takes the place of a fingerprint if the payload was
// redacted before there were fingerprints.
const legacyMarker = "legacy-redacted:"

// fingerprint returns the hash of everything about a task that never changes. It stays when the
// payload is redacted, so that a replay can be told from another task with the same id.
func fingerprint(transaction string, index int, t Task) string {
	expected := ""
	if t.ExpectedVersion != nil {
		expected = ecma.Number(*t.ExpectedVersion)
	}
	sum := sha256.Sum256([]byte(strings.Join([]string{
		t.ID, transaction, strconv.Itoa(index), string(t.Operation), t.Sheet, t.KeyHeader, t.KeyValue, expected, t.Payload,
	}, "\x1f")))
	return hex.EncodeToString(sum[:])
}
