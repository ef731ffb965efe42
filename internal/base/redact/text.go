package redact

import (
	"errors"
	"regexp"
	"strings"
	"unicode"
)

var (
	// postgresError is the message of postgresMessages. Its group is the SQLSTATE code.
	postgresError = regexp.MustCompile(`(?s)(?:\p{Lu}{4,}|\p{Lo}+|\bpq): .*\(SQLSTATE (\w{5})\).*|\b(?:ERROR|pq): .*`)

	// harmlessMessages are those of a server that name database objects but no values.
	harmlessMessages = strings.Join([]string{
		`(?:relation|column|schema) "[\w.]+"(?: of relation "\w+")? does not exist`,
		`(?:duplicate key value|[a-z ]+ "\w+"(?: of relation "\w+")?) violates [a-z -]+ constraint(?: "\w+")?`,
		`permission denied for [a-z ]+ \w+`,
		`canceling statement due to [a-z ]+`,
		`deadlock detected`,
		`[a-z ]+; the message is in the server's log`, // Package postgres has redacted it.
	}, "|")

	// harmlessError matches the errors that have such a message, or are about a connection. It looks at the message and
	// not just at the SQLSTATE code, because a trigger can raise an error with any code.
	harmlessError = regexp.MustCompile(`^(?:FATAL: [^()]*|ERROR: (?:` + harmlessMessages + `)) \(SQLSTATE \w{5}\)$|` +
		`^pq: (?:` + harmlessMessages + `|SSL is not enabled on the server|password authentication failed for user "\w+")(?: \(\w{5}\))?$`)
)

// Text returns text on one line, without the driver messages that may quote row values.
func Text(text string) string {
	for _, kind := range messageKinds {
		if kind.summarize != nil {
			text = kind.message.ReplaceAllStringFunc(text, kind.summarize)
		} else {
			text = kind.message.ReplaceAllString(text, kind.summary)
		}
	}
	return oneLine(text)
}

// Encoding reports whether text has pgx's message for a value that does not fit its column. If so, safe is the text before
// that message, and a summary that names only the type of the column.
func Encoding(text string) (safe string, found bool) {
	return encodedType.ReplaceAllString(text, "unable to encode a value as $1"), encodedType.MatchString(text)
}

func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsControl), " ")
}

// summarizePostgresError returns the replacement for a match of postgresError. Of a message that may quote
// values, it keeps only the SQLSTATE code.
func summarizePostgresError(message string) string {
	if harmlessError.MatchString(message) {
		return message
	}
	if code := postgresError.FindStringSubmatch(message)[1]; code != "" {
		return omitted(code)
	}
	return "database error, see the server log"
}

// omitted takes the place of a message with this SQLSTATE code.
func omitted(code string) string { return "database error, see the server log (SQLSTATE " + code + ")" }

// sqlError is an error of an SQL driver.
type sqlError interface {
	error
	SQLState() string
}

// Message is [Text] for the text of err.
func Message(err error) string {
	text := err.Error()

	// An SQL driver's error is recognized by its type, whatever the format of its message. That message and all text
	// after it are replaced by the SQLSTATE code.
	if sqlErr, ok := errors.AsType[sqlError](err); ok && !harmlessError.MatchString(sqlErr.Error()) {
		if before, _, found := strings.Cut(text, sqlErr.Error()); found {
			text = before + omitted(sqlErr.SQLState())
		}
	}

	return Text(strings.ReplaceAll(text, "\x00", ""))
}
