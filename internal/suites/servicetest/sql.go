package servicetest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// EventRow is a row of the view goferry_events.
type EventRow struct {
	Service, Key  string
	Offset, Index int64
	Time          time.Time
	ID, Name      string
	// Text is the field of that name in the data, as the database extracts it.
	Text string
}

type (
	noted struct {
		Text  string
		Extra json.RawMessage `json:",omitempty"`
	}
	copied noted
)

// SeedEvents fills db with everything that has aborted a query of events, and returns the rows that the view
// must have, ordered by service, key, offset and index. nul is what the database shows for a NUL.
func SeedEvents(t *testing.T, db goferry.DB, nul string) (want []EventRow) {
	s, ctx := scene{T: t, db: db}, t.Context()

	decide := func(_ int, n noted) ([]any, error) {
		if strings.HasPrefix(n.Text, "refuse") {
			return nil, goferry.Rejection(n.Text)
		}

		return []any{n, copied(n)}, nil
	}
	definition := goferry.Define("notes", decide, func(count int, _ any) int { return count + 1 })
	definition.Events = map[string]any{"noted": noted{}, "copied": copied{}}
	definition.Views = append(definition.Views, goferry.Route("later", "notes", func(e goferry.Entry[any]) []goferry.Send[noted, any] {
		return []goferry.Send[noted, any]{{To: "timer", At: e.Time.Add(time.Hour)}}[:min(len(e.Events), 1)]
	}).Since(time.Unix(1, 0)))
	notes := open(s, definition)

	submit := func(key string, command noted, shown bool) {
		t.Helper()

		_, next, err := notes.State(ctx, key)
		assert.Must(s, err)

		result, err := notes.Submit(ctx, key, fmt.Sprint("id-", next), command)
		if result.Rejection == "" {
			assert.Must(s, err)
		}

		for i, name := range result.EventNames {
			if shown {
				text := strings.ReplaceAll(command.Text, "\x00", nul)
				want = append(want, EventRow{"notes", key, result.Offset, int64(i), result.Time, result.ID, name, text})
			}
		}
	}

	for _, text := range []string{"plain", "a\x00b", `\u0000`, "\\\x00", `\\u0000`, "refuse\x00", "é€😀\"'<\n"} {
		submit("a", noted{Text: text}, true)
	}

	for _, extra := range []string{`"\ud800"`, `"\uDC00\ud83d\ude00\ud83d"`, `{"\u0000":1}`, `1e999999`, "\"\xff\"", "\"\xed\xa0\x80\"", "\"\xc3\""} {
		submit("b", noted{"extra", json.RawMessage(extra)}, true)
	}

	submit("c", noted{Text: "trimmed"}, false)
	submit("c", noted{Text: "kept"}, true)

	s.await("the trim", func() bool {
		first, _ := notes.Trim(ctx, "c", 1) // It fails until the route has stored its timer.
		return first == 1
	})

	sums := open(s, positiveSums())
	for _, key := range []string{"deleted", "k"} {
		_, err := sums.Submit(ctx, key, "1", 5)
		assert.Must(s, err)
	}
	s.settle(sums)
	assert.Must(s, sums.Delete(ctx, "deleted"))

	sum, _, err := sums.Lookup(ctx, "k", "1")
	assert.Must(s, err)

	_, _, err = db.Kind("pipeline").CommitLog(ctx, "k", 0, []byte("state"), []durable.StoredEntry{{ID: "1", Body: []byte("\xff\x00 no JSON")}})
	assert.Must(s, err)

	return append(want, EventRow{Service: "sums", Key: "k", Time: sum.Time, ID: "1"})
}

// SeedDeepEvent stores one event with 9,990 levels of nesting, in the service "deep".
func SeedDeepEvent(t *testing.T, db goferry.DB) {
	s := scene{T: t, db: db}

	echo := func(_ int, value json.RawMessage) ([]json.RawMessage, error) { return []json.RawMessage{value}, nil }
	deep := open(s, goferry.Define("deep", echo, func(int, json.RawMessage) int { return 0 }))

	_, err := deep.Submit(t.Context(), "k", "1", json.RawMessage(strings.Repeat("[", 9990)+strings.Repeat("]", 9990)))
	assert.Must(s, err)
}
