package columns

import (
	"reflect"
	"regexp"
	"time"

	"github.com/goferry/goferry/backends"
)

// zeroTimePattern matches the text of the zero time. West of Greenwich its date is the day before, which pgx writes as
// 0001-12-31 BC, and package time as 0000-12-31.
var zeroTimePattern = regexp.MustCompile(`^(0001-01-01|000[01]-12-31)`)

// CheckTimes returns a [*ValueError] if the addressable value row has an unset time that would replace a computed default.
//
// A step that leaves CreatedAt to DEFAULT now() would store the year 1, because every field is written. Over a constant
// default, the zero time may well mean "never". And a BEFORE INSERT trigger may replace it, so such a table is not checked.
func (l *Layout) CheckTimes(row reflect.Value) error {
	if l.hasBeforeTrigger {
		return nil
	}

	for _, c := range l.written {
		if c.Default != computedDefault {
			continue
		}

		field := row.FieldByIndex(c.field)
		if field.Kind() == reflect.Struct && isUnset(field) && c.getsZeroTime(field) {
			return c.valueError(backends.ErrInvalid,
				`would get the year 1 in place of its default: set its field, or remove the field or tag it db:"-"`)
		}
	}
	return nil
}

// isUnset reports whether the addressable value is zero, apart from the locations of its times. A pointer to the zero
// time is set, and so is a sql.NullTime that is Valid. That is how a program says that it means the year 1.
func isUnset(value reflect.Value) bool {
	if value.Kind() != reflect.Struct {
		return value.IsZero()
	}

	// Converting the pointer covers the types that are defined as a time.Time, and copies nothing.
	timePointer := reflect.TypeFor[*time.Time]()
	if pointer := value.Addr(); pointer.CanInterface() && pointer.CanConvert(timePointer) {
		return pointer.Convert(timePointer).Interface().(*time.Time).IsZero()
	}

	for i := range value.NumField() {
		if !isUnset(value.Field(i)) {
			return false
		}
	}
	return true
}

// getsZeroTime reports whether field is written to c as the zero time. An unset one need not be: its method Value may
// return NULL or -infinity, and a column of the type time gets midnight.
func (c *column) getsZeroTime(field reflect.Value) bool {
	v := converters.Get().(*converter)
	defer converters.Put(v)

	text, err := v.encode(c.conversion, field)
	return err == nil && zeroTimePattern.Match(text)
}
