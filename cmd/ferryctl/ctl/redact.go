package ctl

import (
	"regexp"
	"strings"
	"unicode"
)

var (
	// serverError matches a PostgreSQL error as pgx or lib/pq formats it. A stored cause may be cut
	// off before its code, and the severity may be translated.
	serverError = regexp.MustCompile(`(?s)(?:\p{Lu}{4,}|\bpq): .*\(SQLSTATE (\w{5})\)|\b(?:ERROR|pq): .*`)
	// harmlessCode matches the codes whose messages name database objects but no values: those for
	// connections, transactions, privileges, resources, locks, timeouts, and missing tables or columns.
	harmlessCode = regexp.MustCompile(`^(08|25|28|3D|3F|40|53|55|57|42501|42703|42P01)`)
	// harmlessText matches constraint violations, and messages that the store has already redacted.
	harmlessText = regexp.MustCompile(`violates [a-z -]+ constraint|; the message is in the server's log`)
	// mongoError matches the write errors of the MongoDB driver, which quote keys and rejected values.
	mongoError = regexp.MustCompile(`(?s)(?:(?:bulk )?write exception: |E11000 ).*`)
	// encodeError matches pgx's error for an argument, which it prints in full.
	encodeError         = regexp.MustCompile(`(?s)unable to encode .*`)
	redactedEncodeError = regexp.MustCompile(`^unable to encode a value as [\w ]+$`)
)

// redact returns the cause of a view's failure on one line, without driver messages that may quote
// row values. Stores contain such causes from earlier releases and from views with their own
// connections.
func redact(cause string) string {
	cause = serverError.ReplaceAllStringFunc(cause, func(message string) string {
		switch code := serverError.FindStringSubmatch(message)[1]; {
		case code == "":
			return "database error, see the server log"
		case (harmlessCode.MatchString(code) || harmlessText.MatchString(message)) && strings.Count(message, "(SQLSTATE ") == 1:
			return message
		default:
			return "database error, see the server log (SQLSTATE " + code + ")"
		}
	})
	cause = mongoError.ReplaceAllString(cause, "MongoDB rejected the write")
	if !redactedEncodeError.MatchString(encodeError.FindString(cause)) {
		cause = encodeError.ReplaceAllString(cause, "unable to encode a value")
	}
	return strings.Join(strings.FieldsFunc(cause, unicode.IsControl), " ")
}
