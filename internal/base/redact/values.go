package redact

import "regexp"

// quotedValues each match a driver's message that quotes a value. Their two groups are the parts to keep. A value may
// contain any delimiter, so each reaches to the last one in the text.
var quotedValues = []*regexp.Regexp{
	// PostgreSQL's data exceptions. A translated message has another severity, and may have other quotation marks.
	regexp.MustCompile(`(?s)((?:\p{Lu}{4,}|\p{Lo}+): [^"«»]*["«»]).*(["«»][^"«»]*\(SQLSTATE 22\w{3}\))`),
	// The same from lib/pq, which may omit the code. The names of objects do not follow a colon or the word "value".
	regexp.MustCompile(`(?s)(\bpq: (?:[^":]*:|value) ").*(")`),

	// pgx. The reason that it adds often repeats the value.
	regexp.MustCompile(`(?s)(unable to encode ).*( into (?:text|binary) format(?: for [^:]*)?(?:: cannot find encode plan)?).*`),
	regexp.MustCompile(`(?s)(can't scan into dest.*?: )-?\d+( is (?:greater|less) than )`),

	// database/sql, and the parsers of the standard library in a scan.
	regexp.MustCompile(`(?s)(converting driver\.Value type \S+ \(").*("\) to a )`),
	regexp.MustCompile(`(?s)((?:can't scan into dest|sql: Scan error).*?(?:parsing|parsing time|couldn't convert) ").*(")`),

	// MySQL.
	regexp.MustCompile(`(?s)((?:Duplicate entry|Incorrect \w+ value:) ').*(' for (?:key|column|function) )`),
	regexp.MustCompile(`(?s)(Truncated incorrect \w+ value: ').*(')`),

	// MongoDB.
	regexp.MustCompile(`(?s)( dup key: \{).*(\})`),
}

// Values returns text with "..." in place of the values that common drivers are known to quote. Unlike [Text], it keeps the
// rest of such a message, and every message that it does not know.
func Values(text string) string {
	for _, message := range quotedValues {
		text = message.ReplaceAllString(text, "${1}...${2}")
	}
	return text
}
