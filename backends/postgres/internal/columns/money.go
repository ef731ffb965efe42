package columns

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// The text of money depends on lc_monetary. An English server returns 12.34 as "$12.34", which a decimal cannot read, and a
// German one takes "12.34" for 1234. So decimals are cast through numeric, whose text is the same everywhere. Pinning
// lc_monetary would change the number of fractional digits, and break the fields that rely on the server's format.

// pgx has no codec for these types, so their fields are converted as texts.
const (
	moneyOID      = 790
	moneyArrayOID = 791
)

// isMoney reports whether c is money or an array of it.
func (c *column) isMoney() bool { return c.OID == moneyOID || c.PlainArrayOID == moneyArrayOID }

// numericType returns the counterpart of a column of money or of an array of it.
func (c *column) numericType() string {
	if c.PlainArrayOID != 0 {
		return "pg_catalog.numeric[]"
	}
	return "pg_catalog.numeric"
}

// castViaNumeric is cast for decimals in money. Two kinds of text are still cast directly. The empty one is zero as money,
// but no numeric. NaN and infinity are refused either way, but after numeric their error would not blame the row.
func (c *column) castViaNumeric(text string) string {
	return fmt.Sprintf("CASE WHEN %[1]s ~* '^$|nan|inf' THEN %[1]s::%[2]s ELSE %[1]s::%[3]s::%[2]s END", text, c.Type, c.numericType())
}

// hasDecimalsInMoney reports whether c is money or an array of it, and field has plain numbers for it.
func (c *column) hasDecimalsInMoney(field reflect.Type) bool {
	if !c.isMoney() {
		return false
	}
	isArray := c.PlainArrayOID != 0

	inner := innermost(field)
	if inner == reflect.TypeFor[json.Number]() { // It reads any text, but a valid row has only numbers in it.
		return true
	}

	asAmount := amountProbe{typ: inner, oid: pgtype.TextOID}
	asArray := amountProbe{typ: inner, oid: pgtype.TextArrayOID} // For a type such as pgtype.Array.
	return asAmount.isDecimal() || isArray && asArray.isDecimal()
}

// innermost returns the type behind any pointers, slices and arrays. It stops at a Valuer.
func innermost(typ reflect.Type) reflect.Type {
	kind := typ.Kind()
	if hasValuer(typ) || kind != reflect.Pointer && kind != reflect.Slice && kind != reflect.Array {
		return typ
	}
	return innermost(typ.Elem())
}

// amountProbe finds out what a type makes of amounts, because no interface tells a decimal from a sql.NullString.
type amountProbe struct {
	typ reflect.Type
	oid uint32 // That of text, or that of text[] to try arrays with one amount.
}

// sampleAmount is a number in its plain form and in two formats of money.
type sampleAmount struct {
	number                 float64
	plain, english, german string
}

// sampleAmounts has smaller ones too, for a type that checks a range.
var sampleAmounts = []sampleAmount{
	{1234.56, "1234.56", "$1,234.56", "1.234,56 €"},
	{12.34, "12.34", "$12.34", "12,34 €"},
	{0.25, "0.25", "$0.25", "0,25 €"},
}

// isDecimal reports whether the type reads and writes plain numbers. The first sample that it reads in any form decides.
//
// One that also reads the text of money may merely hold any text, as a sql.NullString does, and a German "1.250" in it is
// not 1.25. Such a type counts only if it parses the number, which shows when it drops a leading zero. It must also keep the
// number without that zero, which it may have skipped as a currency symbol.
func (p amountProbe) isDecimal() bool {
	for _, sample := range sampleAmounts {
		if p.readsAsMoney(sample) {
			padded := "-0" + sample.plain
			written, ok := p.rewrite(padded)
			unpadded, _ := p.rewrite(sample.plain)
			return ok && written != padded && isNumber(written, -sample.number) && isNumber(unpadded, sample.number)
		}

		if written, ok := p.rewrite(sample.plain); ok {
			return isNumber(written, sample.number)
		}
	}
	return false
}

func (p amountProbe) readsAsMoney(sample sampleAmount) bool {
	_, readsEnglish := p.rewrite(sample.english)
	_, readsGerman := p.rewrite(sample.german)
	return readsEnglish || readsGerman
}

// rewrite reads amount into a new value, and returns the amount that this value writes.
func (p amountProbe) rewrite(amount string) (written string, ok bool) {
	v := &converter{types: newTypes()}
	c := conversion{oid: p.oid, byPointer: v.needsPointer(p.oid, p.typ)}
	value := reflect.New(p.typ).Elem()

	if p.oid == pgtype.TextArrayOID {
		amount = arrayOf(amount)
	}
	if !v.read(c, []byte(amount), value) {
		return "", false
	}

	text, err := v.encode(c, value)
	return strings.Trim(string(text), `{"}`), err == nil
}

// arrayOf quotes amount only if the server would, because an array type of the user's may expect no other quotes.
func arrayOf(amount string) string {
	if strings.Contains(amount, ",") {
		return `{"` + amount + `"}`
	}
	return "{" + amount + "}"
}

func isNumber(text string, want float64) bool {
	number, err := strconv.ParseFloat(text, 64)
	return err == nil && number == want
}
