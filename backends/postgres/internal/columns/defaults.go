package columns

import (
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
)

// defaultKind says what a column holds if an INSERT omits it. It decides about a warning, and about [Layout.CheckTimes].
type defaultKind int

const (
	nullDefault     defaultKind = iota
	constantDefault             // Such as 0, 'new' or ARRAY[]::text[].
	computedDefault             // Such as nextval('s'), now() or CURRENT_DATE.
)

// These match SQL as the server prints it, with keywords in upper case and unquoted names in lower case.
var (
	quotedPattern = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	castPattern   = regexp.MustCompile(`::[a-z0-9_. ]+`) // The type may be followed by a length, which looks like a call.
	callPattern   = regexp.MustCompile(`[a-z0-9_]\(|CURRENT_|LOCALTIME|USER`)

	// These functions only convert their arguments, so to_timestamp(0) is a constant. Before version 14, the server prints
	// AT TIME ZONE as a call of timezone.
	conversionPattern = regexp.MustCompile(`\b(timezone|to_date|to_timestamp|make_date|make_timestamp|make_timestamptz)\(`)
)

// UnmarshalJSON takes the SQL of a default. That is not kept, because it varies with the settings of the session.
func (k *defaultKind) UnmarshalJSON(data []byte) error {
	var sql string
	if err := json.Unmarshal(data, &sql); err != nil {
		return err
	}
	sql = quotedPattern.ReplaceAllString(sql, "x")
	sql = castPattern.ReplaceAllString(sql, " ")
	sql = conversionPattern.ReplaceAllString(sql, " (")

	switch {
	case callPattern.MatchString(sql):
		*k = computedDefault
	case sql == "" || strings.HasPrefix(sql, "NULL "):
		*k = nullDefault
	default:
		*k = constantDefault
	}
	return nil
}

// isZeroSuspect reports whether the zero value of a field was probably meant to leave c its default. A 0 or a false in place
// of a constant is an ordinary value.
func (c *column) isZeroSuspect(field reflect.Type) bool {
	if c.Default != constantDefault {
		return c.IsIdentity || c.Default == computedDefault
	}

	v := &converter{types: newTypes()}
	text, err := v.encode(c.conversion, reflect.New(field).Elem())
	return err == nil && text == nil
}

// OverwrittenDefaults returns the columns in which a zero field of row replaces a computed default, or puts NULL in place
// of a constant one.
func (l *Layout) OverwrittenDefaults(row reflect.Value) (names []string) {
	for _, c := range l.written {
		if c.suspectsZero && row.FieldByIndex(c.field).IsZero() {
			names = append(names, c.Name)
		}
	}
	return names
}
