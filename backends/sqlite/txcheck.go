package sqlite

import (
	"fmt"
	"reflect"
)

// CheckTx implements durable.TxChecker. The function of a view gets a *[Tx], so t, the type of its
// parameter, must accept one.
func (engine) CheckTx(t reflect.Type) error {
	if reflect.TypeFor[*Tx]().AssignableTo(t) {
		return nil
	}
	return fmt.Errorf("%v is not *sqlite.Tx", t)
}
