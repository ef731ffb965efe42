package fold_test

import (
	"errors"
	"testing"

	"github.com/goferry/goferry/fold"
)

func TestDeprecatedRecover(t *testing.T) {
	t.Parallel()
	call := func(f func()) (err error) {
		defer fold.Recover(&err)
		f()
		return errors.ErrUnsupported
	}
	if err := call(func() {}); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without a panic: got %v, want the returned error", err)
	}
	err := call(func() { panic(7) })
	if p, ok := errors.AsType[*fold.PanicError](err); !ok || p.Value != 7 || len(p.Stack) == 0 {
		t.Errorf("got %v, want the panic with its value and stack", err)
	}
}
