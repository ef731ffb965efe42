package apitest_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/sim"
)

// Parcel is an input.
type Parcel struct {
	ID    string
	Grams int
}

// Shelf is a body: its parcels in the order of their arrival.
type Shelf struct{ Parcels []Parcel }

func (p Parcel) Ident() string { return p.ID }

func (s Shelf) IDs() (ids []string) {
	for _, p := range s.Parcels {
		ids = append(ids, p.ID)
	}
	return ids
}

func (s Shelf) Weight() (grams int) {
	for _, p := range s.Parcels {
		grams += p.Grams
	}
	return grams
}

// put is a step. It returns the index of the parcel on the shelf.
func put(s Shelf, p Parcel) (Shelf, int, bool) {
	if at := slices.Index(s.IDs(), p.ID); at >= 0 {
		return s, at, false
	}
	return Shelf{append(slices.Clip(s.Parcels), p)}, len(s.Parcels), true
}

// TestPut has everything that the test of a step, a view and a codec needs.
func TestPut(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(Parcel.Ident, put)
	steps.Input = rapid.Custom(func(t *rapid.T) Parcel {
		return Parcel{ID: rapid.String().Draw(t, "id"), Grams: rapid.Int().Draw(t, "grams")}
	})
	steps.Log = Shelf.IDs
	steps.Codec = codec.JSON[Shelf]()
	steps.View = sim.ViewOf(Shelf.Weight)
	steps.Length = 50 // A shelf has no cap that more parcels would reach.
	steps.Test(t)
}
