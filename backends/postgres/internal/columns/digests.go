package columns

import (
	"fmt"
	"strings"
)

// A digest is a bigint that stands for the written columns of a row. It hashes their texts, because every type has a text,
// but json, xml and point have no equality. Those texts depend on settings, so compare digests only within a transaction.

// Digest returns an SQL expression for the digest of a row, which is NULL if there is no such row. Like [Layout.Probe], it is
// only for a transaction with an insert.
func (l *Layout) Digest(key, id string) string {
	return "(" + l.lookUp(digestOf(list(l.written, (*column).inOwn)), key, id) + " LIMIT 1)"
}

// DigestOfBody returns an SQL expression for the digest that a row has if it is inserted with body, and no trigger changes it.
// body is an SQL expression for a result of [Layout.Encode].
func (l *Layout) DigestOfBody(body string) string {
	values := make([]string, len(l.written))
	for i, c := range l.written {
		values[i] = c.asStored(fmt.Sprintf("parsed.texts[%d]", i+1))
	}

	parsed := "(SELECT convert_from(" + body + ", 'UTF8')::text[] AS texts OFFSET 0) AS parsed"
	return "(SELECT " + digestOf(strings.Join(values, ", ")) + " FROM " + parsed + ")"
}

func digestOf(values string) string { return "hashtextextended(ROW(" + values + ")::text, 0)" }

// asStored is cast, and also rounds or pads the value as c does.
func (c *column) asStored(text string) string {
	if c.ModifiedType == "" {
		return c.cast(text)
	}
	return c.cast(text) + "::" + c.ModifiedType
}
