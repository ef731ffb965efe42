//go:build goexperiment.jsonv2 && go1.27

package apitest_test

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"testing"
)

// These types have only the methods of encoding/json/v2, and store whole tens.
type (
	tens       int
	hiddenTens struct{ n tens }
)

func (n tens) MarshalJSONTo(e *jsontext.Encoder) error { return json.MarshalEncode(e, int(n/10*10)) }

func (n *tens) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return json.UnmarshalDecode(d, (*int)(n))
}

func (h hiddenTens) MarshalJSONTo(e *jsontext.Encoder) error { return h.n.MarshalJSONTo(e) }

func (h *hiddenTens) UnmarshalJSONFrom(d *jsontext.Decoder) error { return h.n.UnmarshalJSONFrom(d) }

// Law BatchingIsInvisible.
func TestTheMethodsOfJSONV2DecideWhatIsStored(t *testing.T) {
	t.Parallel()
	sameState(t, 30, func(n tens) tens { return n + 15 })
	sameState(t, hiddenTens{30}, func(h hiddenTens) hiddenTens { return hiddenTens{h.n + 15} })
	seesStored(t, tens(15))
}
