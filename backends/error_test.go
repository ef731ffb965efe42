package backends_test

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

func TestAnErrorWithoutAnOperation(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]*backends.Error{
		"refused":          {Class: backends.ErrRefused},
		"refused: invalid": {Class: backends.ErrRefused, Err: backends.ErrInvalid},
		`"k": refused`:     {Key: "k", Class: backends.ErrRefused},
	} {
		assert.Equal(t, err.Error(), want)
	}
}
