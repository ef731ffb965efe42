package redact

import (
	"regexp"
	"strings"
)

// messageKind is a kind of message in which a driver may quote values.
type messageKind struct {
	// message matches from the start of such a message to the end of the text, which may have its details.
	message *regexp.Regexp
	// summary is the template that [Text] puts in place of the message. If summarize is set, Text calls that instead.
	summary   string
	summarize func(message string) string

	// harmless, which may be nil, matches the messages that [Values] keeps whole.
	harmless *regexp.Regexp
	// quotations match the messages whose values have a known place. Their two groups are the parts that Values keeps.
	// A value may contain any delimiter, so each reaches to the last one in the text.
	quotations []*regexp.Regexp
	// otherwise is the quotation for all other messages of the kind. If it is nil, Values keeps those.
	otherwise *regexp.Regexp
}

// messageKinds is the one list of what drivers quote. It serves [Text], [Values] and [Encoding].
var messageKinds = []messageKind{
	postgresMessages, mongoWriteMessages, mongoDecodeMessages, mysqlMessages, encodeMessages, argumentMessages, scanMessages,
}

// postgresMessages are a server's errors as pgx or lib/pq formats them. The severity, such as ERROR, may be in another
// language, and so may the quotation marks. The SQLSTATE code may be missing, because stored error texts are truncated.
var postgresMessages = messageKind{
	message:   postgresError,
	summarize: summarizePostgresError,

	harmless: regexp.MustCompile(`^[^(]*\((?:SQLSTATE )?22(?:021|P05)\)$`), // These quote only the names of encodings.
	quotations: compile(
		`^([^"«»]*["«»]).*(["«»][^"«»]*\((?:SQLSTATE )?22\w{3}\))`, // Data exceptions.
		// An older lib/pq omits the code. The names of objects do not follow a colon or the word "value".
		`(\bpq: (?:[^":]*:|value) ").*(")`,
	),
}

// mongoWriteMessages print documents and values in braces.
var mongoWriteMessages = messageKind{
	message: regexp.MustCompile(`(?s)(?:(?:bulk )?write exception: |E11000 ).*`),
	summary: "MongoDB rejected the write",

	quotations: compile(
		// A validator names the field and its rule between the document's ID and the value. A bulk write has too many of those.
		`^(write exception: [^{]*\{"failingDocumentId": ).*?(,\s*"details": )`,
		`^(write exception: [^{]*Document failed validation: .*?"consideredValues?": ).*(\})`,
	),
	otherwise: regexp.MustCompile(`(?s)(\{).*(\})`),
}

// mongoDecodeMessages are about a number that does not fit its field.
var mongoDecodeMessages = messageKind{
	message: regexp.MustCompile(`(?s)error decoding key .*: \S+ overflows u?int.*`),
	summary: "unable to decode a value",

	quotations: compile(`^(.*?: )[-\d].*( overflows u?int)`),
}

var mysqlMessages = messageKind{
	message: regexp.MustCompile(`(?s)\bError (\d{4})(?: \(\w{5}\))?: .*`),
	summary: "database error $1",

	quotations: compile(
		`((?:Duplicate entry|Incorrect \w+ value:) ').*(' for (?:key|column|function) )`,
		`(Truncated incorrect \w+ value: ').*(')`,
	),
}

// encodeMessages are those of pgx for an argument. The reason that it adds often repeats the value.
var encodeMessages = messageKind{
	message: regexp.MustCompile(`(?s)unable to encode (?:a value( as [\w ]+$)?)?.*`),
	summary: "unable to encode a value$1",

	harmless:   regexp.MustCompile(`^unable to encode a value(?: as [\w ]+)?$`),
	quotations: compile(`^(unable to encode ).*( into (?:text|binary) format(?: for [^:]*)?(?:: cannot find encode plan)?).*`),
}

// encodedType matches those of encodeMessages that name the type of the column. The error has no Go type to test for. In a
// CopyFrom its text even comes back from the server, as the reason for a cancellation.
var encodedType = regexp.MustCompile(`(?s)unable to encode .* into (?:text|binary) format for ([\w ]+) \(OID \d+\).*`)

// argumentMessages are those of database/sql for an argument. The reason may come from any driver.Valuer.
var argumentMessages = messageKind{
	message: regexp.MustCompile(`(?s)sql: converting argument .*`),
	summary: "unable to encode a value",

	harmless:  regexp.MustCompile(`^[^:]*:[^:]*: (?:unsupported type|non-Value type|uint64 values with high bit set) [^:\n]*$`),
	otherwise: regexp.MustCompile(`(?s)^([^:]*:[^:]*: ).*()`),
}

// scanColumn matches the part of a scan's error that precedes the reason.
const scanColumn = `^(?:can't scan into dest\S*(?: \(col: [^)]*\))?|sql: Scan error on column[^:]*): `

// scanMessages are those of pgx and database/sql. The reason may come from any of pgx's codecs, from a parser or from an
// sql.Scanner, and most of those quote the value. So only the reasons that are listed here are kept.
var scanMessages = messageKind{
	message: regexp.MustCompile(`(?s)(?:can't scan into dest|sql: Scan error on column).*`),
	summary: "unable to scan a value",

	harmless: regexp.MustCompile(scanColumn + `(?:` + strings.Join([]string{
		`cannot scan NULL into \S+`,
		`cannot scan [\w ]+ \(OID \d+\) in \w+ format into .+`,
		`converting NULL to \w+ is unsupported`,
		`unsupported Scan, storing driver\.Value type \S+ into type .+`,
		`destination (?:not a pointer|pointer is nil)`,
		`json: cannot unmarshal \w+ into .+`,
	}, "|") + `)$`),
	quotations: compile(
		`(`+scanColumn+`).*( is (?:greater|less) than \w+ value for \w+)$`,
		`(`+scanColumn+`(?:cannot convert|cannot losslessly convert) ).*( to \w+)$`,
		`(`+scanColumn+`json: cannot unmarshal number ).*( into [^\n]+)$`,
		`(`+scanColumn+`converting driver\.Value type \S+ \(").*("\) to a \w+: (?:invalid syntax|value out of range))$`,
		`(`+scanColumn+`(?:strconv\.\w+: parsing|sql/driver: couldn't convert) ").*("[\w :]*)$`,
	),
	otherwise: regexp.MustCompile(`(?s)(` + scanColumn + `).*()`),
}

// compile compiles patterns in which a dot also matches a line break, as a value may have one.
func compile(patterns ...string) []*regexp.Regexp {
	var compiled []*regexp.Regexp
	for _, pattern := range patterns {
		compiled = append(compiled, regexp.MustCompile("(?s)"+pattern))
	}
	return compiled
}
