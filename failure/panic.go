package failure

import (
	"fmt"
	"runtime/debug"
)

// PanicError is the error that this module makes of a panic in a function of the user. It is
// permanent, because the function has a fault. It does not unwrap to the value of the panic: an
// error that a function panicked with must not be taken for one that it returned.
//
// Its text does not say where the function has panicked. Stack does, and so does the attribute "panic_at" of the
// lines that this module logs.
type PanicError struct {
	// Value is what the function panicked with.
	Value any
	// Stack is the stack of the goroutine at the panic, as [debug.Stack] returns it. It may show the
	// arguments of each call.
	Stack []byte
}

// Error returns the message of the panic if its value is an error or a string, and otherwise only
// the type of the value.
func (e *PanicError) Error() string {
	switch v := e.Value.(type) {
	case error:
		return "panic: " + v.Error()
	case string:
		return "panic: " + v
	}
	return fmt.Sprintf("panic with a %T", e.Value)
}

// Permanent returns true.
func (e *PanicError) Permanent() bool { return true }

// Recover turns a panic into a [*PanicError] in *err. It must be deferred itself, as in defer
// failure.Recover(&err), because recover works only in the deferred function.
func Recover(err *error) {
	if v := recover(); v != nil {
		*err = &PanicError{Value: v, Stack: debug.Stack()}
	}
}
