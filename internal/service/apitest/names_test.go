package apitest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/retention"
)

// A build that generates another ID applies a redelivered command twice, and one that uses another
// name does not find stored work. Add lines to the golden file, but never change one.
func TestGeneratedNames(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 1, 2, 3, 4, 5, 6000, time.FixedZone("", 3600))
	row := envelope.Row{ID: "request", Pos: 7, Entry: &envelope.Entry{Time: at.UnixMicro()}}
	routed := envelope.RoutedID("orders", "reserve", "é/1", row, 2, false)
	got := map[string]string{
		"ID of a message":           envelope.MessageID("é/1", row, 2),
		"ID of a routed command":    routed,
		"ID of its rejection":       routed + envelope.RejectedSuffix,
		"ID of its reply":           routed + envelope.ReplySuffix,
		"ID of a timer":             envelope.RoutedID("orders", "reserve", "é/1", row, 2, true),
		"ID of a tombstone":         envelope.TombstoneID(7),
		"ID of a stored state":      envelope.StateID(3, 7),
		"Entry.UID":                 goferry.Entry[int]{Key: "é/1", ID: row.ID, Offset: row.Pos, Time: at}.UID(),
		"checkpoint of messages":    envelope.MessagesView,
		"checkpoint of a route":     envelope.RoutePrefix + "reserve",
		"checkpoint of a slot":      envelope.TimersView,
		"key of a slot":             envelope.Slot{Opens: at, Level: 1}.Key(),
		"namespace of timers":       envelope.TimersOf("orders"),
		"the same, for a long name": envelope.TimersOf(strings.Repeat("abcdefgh", 8)),
		"key of a start":            erase.StartPrefix + "mail",
		"namespace of starts":       erase.StartsOf("orders"),
		"namespace of retention":    retention.Namespace,
		"request to retry":          operator.WithRetry("cause"),
		"request to reject all":     operator.RejectAll("reason"),
		"request to reject":         operator.Reject("reason"),
	}
	golden, err := os.ReadFile("../envelope/testdata/names.txt")
	assert.Must(t, err)
	assert.Equal(t, strings.Count(string(golden), "\n"), len(got))
	for name, value := range got {
		if line := fmt.Sprintf("%-26s %s\n", name, value); !strings.Contains(string(golden), line) {
			t.Errorf("names.txt lacks the line\n%s", line)
		}
	}
}
