package postgres_test

import (
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

// These are types that users have. Their errors quote the value, as those of real types do.

// valueMood is a number in Go and an enum in SQL. Value panics for the zero value.
type valueMood int

var valueMoods = []string{"sad", "NULL", `so, "so"`}

func (m valueMood) Value() (driver.Value, error) { return valueMoods[m-1], nil }

func (m *valueMood) Scan(src any) error {
	*m = valueMood(slices.Index(valueMoods, src.(string)) + 1)
	if *m == 0 {
		return fmt.Errorf("%v is no mood", src)
	}
	return nil
}

// valueCode has pointer receivers, and fails for its zero value.
type valueCode string

func (c *valueCode) Value() (driver.Value, error) {
	if len(*c) != 3 {
		return nil, fmt.Errorf("%q is no code", *c)
	}
	return "#" + string(*c), nil
}

func (c *valueCode) Scan(src any) error {
	_, err := fmt.Sscanf(src.(string), "#%s", (*string)(c))
	return err
}

// valueLimit is NULL if it is -1.
type valueLimit int64

func (l valueLimit) Value() (driver.Value, error) {
	return pgtype.Int8{Int64: int64(l), Valid: l != -1}.Value()
}

func (l *valueLimit) Scan(src any) error {
	*l = -1
	if src != nil {
		*l = valueLimit(src.(int64))
	}
	return nil
}

// valueUUID is like the types of google/uuid and gofrs/uuid.
type valueUUID [16]byte

func (u valueUUID) String() string                   { return pgtype.UUID{Bytes: u, Valid: true}.String() }
func (u valueUUID) Value() (driver.Value, error)     { return u.String(), nil }
func (u valueUUID) MarshalText() ([]byte, error)     { return []byte(u.String()), nil }
func (u *valueUUID) UnmarshalText(text []byte) error { return u.Scan(string(text)) }

func (u *valueUUID) Scan(src any) error {
	var parsed pgtype.UUID
	err := parsed.Scan(src)
	*u = parsed.Bytes
	return err
}

// valueDecimal is like the type of shopspring/decimal.
type valueDecimal struct{ digits string }

func (d valueDecimal) String() string {
	if d.digits == "" {
		return "0"
	}
	return d.digits
}

func (d valueDecimal) Value() (driver.Value, error)     { return d.String(), nil }
func (d valueDecimal) MarshalText() ([]byte, error)     { return []byte(d.String()), nil }
func (d *valueDecimal) UnmarshalText(text []byte) error { return d.Scan(string(text)) }

func (d *valueDecimal) Scan(src any) error {
	d.digits = fmt.Sprint(src)
	_, err := strconv.ParseFloat(d.digits, 64)
	return err
}

// valueDay is like civil.Date, whose zero value is no date.
type valueDay struct {
	Year  int
	Month time.Month
	Day   int
}

func (d valueDay) Value() (driver.Value, error) {
	return fmt.Sprintf("%04d-%02d-%02d", d.Year, d.Month, d.Day), nil
}

func (d *valueDay) Scan(src any) error {
	d.Year, d.Month, d.Day = src.(time.Time).Date()
	return nil
}

// valueTags is like the JSON fields of many models, whose Scan takes only bytes.
type valueTags map[string]string

func (t valueTags) Value() (driver.Value, error) { return json.Marshal(t) }
func (t *valueTags) Scan(src any) error          { return json.Unmarshal(src.([]byte), t) }

type (
	valueLabel string
	valueBlob  []byte
)
