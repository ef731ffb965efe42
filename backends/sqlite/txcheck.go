package sqlite

import (
	"fmt"
	"reflect"
)

// CheckTx returns an error unless the function of a view may take a t.
func (engine) CheckTx(t reflect.Type) error {
	if reflect.TypeFor[*Tx]().AssignableTo(t) {
		return nil
	}
	return fmt.Errorf("%v is not *sqlite.Tx", t)
}
