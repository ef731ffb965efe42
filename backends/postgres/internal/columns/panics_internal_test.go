package columns

import (
	"database/sql/driver"
	"reflect"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/stack"
)

// buggy panics for one value.
type buggy struct{ text string }

func (b buggy) Value() (driver.Value, error) {
	if b.text == "secret" {
		panic(b.text)
	}
	return b.text, nil
}

func (b *buggy) Scan(value any) error {
	b.text = value.(string)
	_, err := b.Value()
	return err
}

func TestAPanicOfAFieldKeepsItsPlaceButNotItsValue(t *testing.T) {
	t.Parallel()
	row := struct{ Note buggy }{buggy{"secret"}}
	value := reflect.ValueOf(&row).Elem()

	note := []*column{{Name: "note", OID: pgtype.TextOID}}
	assert.Must(t, matchFields(value.Type(), note))
	layout := Layout{read: note, written: note}

	_, encodeErr := layout.Encode(value)
	decodeErr := layout.Decode([]byte("(secret)"), value)

	for class, err := range map[error]error{backends.ErrInvalid: encodeErr, backends.ErrUndecodable: decodeErr} {
		assert.ErrorIs(t, err, class)
		assert.NotContains(t, err.Error(), "secret")
		assert.Contains(t, stack.PlaceOfPanic(err), "panics_internal_test.go:")
	}
}
