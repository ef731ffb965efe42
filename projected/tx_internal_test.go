package projected

import (
	"errors"
	"math/big"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestPrivateCopyDecodesOnlyWhatItCannotCopy(t *testing.T) {
	t.Parallel()
	rows, errDecode := []*big.Int{big.NewInt(1)}, errors.New("undecodable")
	decoding := func(decoded any, err error) func() (any, error) {
		return func() (any, error) { return decoded, err }
	}

	assert.Equal(t, assert.Value(privateCopy(rows, decoding([]*big.Int{big.NewInt(2)}, nil)))[0].Int64(), 2)
	assert.Equal(t, assert.Value(privateCopy(rows, decoding([]string{"another type"}, nil)))[0].Int64(), 1)
	assert.Equal(t, assert.Value(privateCopy(rows, nil))[0].Int64(), 1)
	assert.ErrorIs(t, assert.Err(privateCopy(rows, decoding(nil, errDecode))), errDecode)
	assert.EqualSlices(t, assert.Value(privateCopy([]int{1}, decoding(nil, errDecode))), []int{1})
}
