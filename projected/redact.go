package projected

import (
	"maps"
	"strings"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/redact"
)

// Redact returns the text of a view's error on one line, without the parts that may quote a row. A
// database that refuses a row often repeats its values, such as an email address, and those should not
// reach a log or another caller. Redact recognizes such messages of pgx, lib/pq, database/sql, MySQL
// and MongoDB writes. It keeps all other text, including any values that your own code has put there.
//
// This package redacts a view's error before it stores or logs it. Use Redact for errors that you log yourself, and for
// any error text from the store that other code may have written.
func Redact(text string) string { return redact.Text(text) }

// maxCauseBytes is how much of the text of a view's error is stored.
const maxCauseBytes = 200

// causeText returns the text of err as it is stored: redacted, truncated, and valid UTF-8 without NUL bytes.
func causeText(err error) string {
	text := redact.Message(err)
	text = text[:min(len(text), maxCauseBytes)]
	return strings.ToValidUTF8(text, "")
}

// redactShared returns pending with the causes redacted that several entries share. Such a cause is usually the error of
// one statement for all their rows, and may quote any of them. A panic of a cause's method is returned as err.
func redactShared[ID comparable](pending Projection[ID]) (redacted Projection[ID], err error) {
	defer failure.Recover(&err)

	idsByText := map[string][]ID{}
	for id, cause := range pending {
		if cause != nil {
			text := cause.Error()
			idsByText[text] = append(idsByText[text], id)
		}
	}

	redacted = maps.Clone(pending) // The map belongs to the view.
	for _, ids := range idsByText {
		if len(ids) == 1 || !redact.Needed(pending[ids[0]]) {
			continue
		}
		for _, id := range ids {
			redacted[id] = redact.Error(pending[id])
		}
	}
	return redacted, nil
}
