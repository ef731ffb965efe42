package columns

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

// These are types that users have for amounts.
type (
	fixedPoint    float64   // It writes four fractional digits.
	nonNegative   float64   // It refuses a sign.
	fromBytes     float64   // Its Scan takes only bytes, and its Value has a pointer receiver.
	lenient       float64   // It also reads "$1,234.56".
	afterSymbol   float64   // It skips the first character, which it takes for a currency symbol.
	afterSign     float64   // It skips the symbol after a sign too.
	withComma     float64   // It reads any number, and writes a German one.
	checkedDigits string    // It keeps the text of a number.
	checkedEuros  string    // It keeps a text with digits, separators and a euro sign.
	stripped      string    // It drops a dollar sign and commas when it reads, but may be given them.
	smallFee      float64   // It refuses more than 1,000.
	fraction      float64   // It refuses more than 1.
	shortText     string    // It keeps any text of up to six characters.
	ownArray      []float64 // It converts a whole array, with one amount.
)

var withoutDollars = strings.NewReplacer("$", "", ",", "").Replace

func parseInto(target *float64, text string) (err error) {
	*target, err = strconv.ParseFloat(text, 64)
	return err
}

func keepIfMatches(target *string, pattern, text string) error {
	if !regexp.MustCompile(pattern).MatchString(text) {
		return strconv.ErrSyntax
	}
	*target = text
	return nil
}

func (f fixedPoint) Value() (driver.Value, error) { return fmt.Sprintf("%.4f", f), nil }
func (f *fixedPoint) Scan(src any) error          { return parseInto((*float64)(f), src.(string)) }

func (n nonNegative) Value() (driver.Value, error) { return fmt.Sprint(n), nil }
func (n *nonNegative) Scan(src any) error          { return parseInto((*float64)(n), "+"+src.(string)) }

func (f *fromBytes) Value() (driver.Value, error) { return fmt.Append(nil, *f), nil }
func (f *fromBytes) Scan(src any) error           { return parseInto((*float64)(f), string(src.([]byte))) }

func (l lenient) Value() (driver.Value, error) { return fmt.Sprint(l), nil }
func (l *lenient) Scan(src any) error          { return parseInto((*float64)(l), withoutDollars(src.(string))) }

func (a afterSymbol) Value() (driver.Value, error) { return fmt.Sprint(a), nil }
func (a *afterSymbol) Scan(src any) error          { return (*lenient)(a).Scan(src.(string)[1:]) }

func (a afterSign) Value() (driver.Value, error) { return fmt.Sprint(a), nil }
func (a *afterSign) Scan(src any) error {
	text, negative := strings.CutPrefix(src.(string), "-")
	err := (*afterSymbol)(a).Scan(text)
	if negative {
		*a = -*a
	}
	return err
}

func (w withComma) Value() (driver.Value, error) {
	return strings.ReplaceAll(fmt.Sprint(w), ".", ","), nil
}
func (w *withComma) Scan(src any) error { return (*lenient)(w).Scan(src) }

func (c checkedDigits) Value() (driver.Value, error) { return string(c), nil }
func (c *checkedDigits) Scan(src any) error {
	return keepIfMatches((*string)(c), `^[-\d.]+$`, src.(string))
}

func (c checkedEuros) Value() (driver.Value, error) { return string(c), nil }
func (c *checkedEuros) Scan(src any) error {
	return keepIfMatches((*string)(c), `^[-\d., €]+$`, src.(string))
}

func (s stripped) Value() (driver.Value, error) { return string(s), nil }
func (s *stripped) Scan(src any) error          { return (*checkedDigits)(s).Scan(withoutDollars(src.(string))) }

func parseAtMost(target *float64, most float64, text string) error {
	err := parseInto(target, text)
	if *target > most {
		return strconv.ErrRange
	}
	return err
}

func (s smallFee) Value() (driver.Value, error) { return fmt.Sprint(s), nil }
func (s *smallFee) Scan(src any) error          { return parseAtMost((*float64)(s), 1000, src.(string)) }

func (f fraction) Value() (driver.Value, error) { return fmt.Sprint(f), nil }
func (f *fraction) Scan(src any) error          { return parseAtMost((*float64)(f), 1, src.(string)) }

func (s shortText) Value() (driver.Value, error) { return string(s), nil }
func (s *shortText) Scan(src any) error          { return keepIfMatches((*string)(s), `^.{0,6}$`, src.(string)) }

func (o ownArray) Value() (driver.Value, error) { return fmt.Sprintf("{%v}", o[0]), nil }

func (o *ownArray) Scan(src any) error {
	*o = ownArray{0}
	return parseInto(&(*o)[0], strings.Trim(src.(string), "{}"))
}

func TestOnlyDecimalsAreCastViaNumeric(t *testing.T) {
	t.Parallel()
	money := column{OID: moneyOID}
	array := column{OID: moneyArrayOID, PlainArrayOID: moneyArrayOID}

	tests := []struct {
		column column
		field  any
		want   bool
	}{
		{money, pgtype.Numeric{}, true},
		{money, new(pgtype.Numeric), true},
		{money, sql.Null[fixedPoint]{}, true},
		{money, json.Number(""), true},
		{money, fixedPoint(0), true},
		{money, nonNegative(0), true},
		{money, fromBytes(0), true},
		{money, lenient(0), true},
		{money, checkedDigits(""), true},
		{money, smallFee(0), true},
		{money, fraction(0), true},
		{array, []*fixedPoint{}, true},
		{array, [][]pgtype.Numeric{}, true},
		{array, [2]pgtype.Numeric{}, true},
		{array, pgtype.Array[pgtype.Numeric]{}, true},
		{array, ownArray{}, true},

		{money, "", false},
		{money, new(string), false},
		{money, []byte{}, false},
		{money, sql.NullString{}, false},
		{money, sql.Null[string]{}, false},
		{money, pgtype.Text{}, false},
		{money, afterSymbol(0), false},
		{money, afterSign(0), false},
		{money, withComma(0), false},
		{money, checkedEuros(""), false},
		{money, stripped(""), false},
		{money, shortText(""), false},
		{array, "", false},
		{array, []string{}, false},
		{array, []sql.NullString{}, false},
		{array, pgtype.Array[string]{}, false},
		{column{OID: pgtype.TextOID}, fixedPoint(0), false},
		{column{OID: pgtype.TextArrayOID, PlainArrayOID: pgtype.TextArrayOID}, []fixedPoint{}, false},
	}
	for _, tt := range tests {
		if got := tt.column.hasDecimalsInMoney(reflect.TypeOf(tt.field)); got != tt.want {
			t.Errorf("%T in the type %d: got %v, want %v", tt.field, tt.column.OID, got, tt.want)
		}
	}
}
