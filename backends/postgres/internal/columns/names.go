package columns

import (
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
)

// Keys and IDs are called names here. Two names must never be one value of their column, or one key would have two states.

var integerBits = map[uint32]int{pgtype.Int2OID: 16, pgtype.Int4OID: 32, pgtype.Int8OID: 64}

// checkKeepsNames fails unless c stores the names that checkName accepts exactly, and keeps them apart.
func (c *column) checkKeepsNames() error {
	const caution = "Add a column for that if other queries or constraints rely on how this one compares"
	isText := c.OID == pgtype.TextOID || c.OID == pgtype.VarcharOID

	switch {
	case !isText && c.OID != pgtype.UUIDOID && integerBits[c.OID] == 0:
		return fmt.Errorf("the column %q is a %s, which can take two names for one: make it text, varchar, uuid or an integer. %s",
			c.Name, c.Type, caution)
	case !c.IsDeterministic:
		return fmt.Errorf(`the collation of the column %q can take two names for one: give it a deterministic one, such as "C". %s`,
			c.Name, caution)
	}
	return nil
}

// CheckNames returns a [*ValueError] if the column of key or of ids would reject or change one of them.
func (l *Layout) CheckNames(key string, ids []string) error {
	for _, id := range ids {
		if err := l.id.checkName(id); err != nil {
			return err
		}
	}
	return l.key.checkName(key)
}

func (c *column) checkName(name string) error {
	switch c.OID {
	case pgtype.VarcharOID:
		const header = 4 // The typmod includes it.
		if c.Typmod > 0 && utf8.RuneCountInString(name) > c.Typmod-header {
			return c.valueError(backends.ErrTooLarge, fmt.Sprintf("takes at most %d characters", c.Typmod-header))
		}

	case pgtype.UUIDOID:
		if !isCanonicalUUID(name) {
			return c.valueError(backends.ErrInvalid, "takes only a UUID in lower case, with dashes")
		}

	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID:
		n, err := strconv.ParseInt(name, 10, integerBits[c.OID])
		if err != nil || strconv.FormatInt(n, 10) != name {
			return c.valueError(backends.ErrInvalid, fmt.Sprintf("takes only an integer of %d bits, in its shortest form", integerBits[c.OID]))
		}
	}
	return nil
}

func isCanonicalUUID(name string) bool {
	const form = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
	if len(name) != len(form) {
		return false
	}

	for i, b := range []byte(name) {
		isDigit := '0' <= b && b <= '9' || 'a' <= b && b <= 'f'
		if form[i] == 'x' && !isDigit || form[i] == '-' && b != '-' {
			return false
		}
	}
	return true
}
