package apitest_test

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/sim"
)

// Purse is a body with two parts: the money in it, and the last three payments, in which the step
// finds replays.
type Purse struct {
	Cents  int
	Recent []Payment
}

// Payment is an entry, with the output that the step returned for it.
type Payment struct {
	ID    string
	Cents int
	Left  int
}

// Paid is the output of the step.
type Paid struct {
	Left   int
	Replay bool
	Err    error
}

var errPoor = errors.New("there is not that much in the purse")

func (p Payment) Ident() string { return p.ID }

func (p Purse) IDs() (ids []string) {
	for _, payment := range p.Recent {
		ids = append(ids, payment.ID)
	}
	return ids
}

func (p Purse) Rows() iter.Seq2[string, Payment] {
	return func(yield func(string, Payment) bool) {
		for _, payment := range p.Recent {
			if !yield(payment.ID, payment) {
				return
			}
		}
	}
}

// pay rejects a payment that the purse cannot pay, and keeps the last three payments.
func pay(p Purse, payment Payment) (Purse, Paid, bool) {
	if at := slices.Index(p.IDs(), payment.ID); at >= 0 {
		return p, Paid{Left: p.Recent[at].Left, Replay: true}, false
	}
	if p.Cents+payment.Cents < 0 {
		return p, Paid{Left: p.Cents, Err: errPoor}, false
	}
	payment.Left = p.Cents + payment.Cents
	recent := append(slices.Clip(p.Recent), payment)
	return Purse{Cents: payment.Left, Recent: recent[max(0, len(recent)-3):]}, Paid{Left: payment.Left}, true
}

// A step may reject inputs, remove old entries, and return another output for a replay.
func TestPay(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(Payment.Ident, pay)
	steps.Input = rapid.Custom(func(t *rapid.T) Payment {
		return Payment{ID: rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}).Draw(t, "id"), Cents: rapid.IntRange(-2, 3).Draw(t, "cents")}
	})
	steps.Log = Purse.IDs
	steps.Forgets = func(p Purse, _ string) bool { return len(p.Recent) == 3 }
	steps.SameOutput = func(first, again Paid) bool { return first.Left == again.Left && again.Replay }
	steps.Codec = codec.JSON[Purse]()
	steps.Rows = sim.RowsOf(Purse.Rows)
	steps.View = sim.ViewOf(func(p Purse) int { return p.Cents })
	steps.Test(t)
}

// A body may be a map, whose rows have no order.
func TestAMapOfEntries(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(Parcel.Ident, func(m map[string]Parcel, p Parcel) (map[string]Parcel, Parcel, bool) {
		if found, ok := m[p.ID]; ok {
			return m, found, false
		}
		next := map[string]Parcel{p.ID: p}
		maps.Copy(next, m)
		return next, p, true
	})
	steps.Input = parcels
	steps.Log = func(m map[string]Parcel) []string { return slices.Collect(maps.Keys(m)) }
	steps.Rows = sim.RowsOf(maps.All[map[string]Parcel])
	steps.Test(t)
}

var parcels = rapid.Custom(func(t *rapid.T) Parcel {
	return Parcel{ID: rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "id"), Grams: rapid.IntRange(0, 9).Draw(t, "grams")}
})
