package postgres

import (
	"fmt"
	"reflect"

	"github.com/jackc/pgx/v5"
)

// CheckTx returns an error unless the function of a view may take a parameter of type t.
func (engine) CheckTx(t reflect.Type) error {
	if t == reflect.TypeFor[*Batch]() || reflect.TypeFor[*pgx.Conn]().AssignableTo(t) {
		return nil
	}
	return fmt.Errorf("%v is neither *postgres.Batch nor postgres.Tx", t)
}
