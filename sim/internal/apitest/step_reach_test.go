package apitest_test

import (
	"errors"
	"flag"
	"fmt"
	"iter"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

func refundsTwice(till Till, o Order) (Till, Slip, error) {
	next, slip, err := ringUp(till, o)
	if o.Kind == "refund" {
		return till, slip, err
	}
	return next, slip, err
}

// ringOf returns a step that overwrites a full ring in place.
func ringOf(size int) func([]string, Order) ([]string, Slip, error) {
	return func(ring []string, o Order) ([]string, Slip, error) {
		if len(ring) < size {
			return append(slices.Clip(ring), o.ID), Slip{}, nil
		}
		ring[7] = o.ID
		return ring, Slip{}, nil
	}
}

// blindOrders has refunds that name no receipt.
func blindOrders() *rapid.Generator[Order] {
	return rapid.Custom(func(t *rapid.T) Order {
		return Order{ID: "o" + rapid.String().Draw(t, "id"), Kind: rapid.SampledFrom([]string{"sale", "refund"}).Draw(t, "kind"), Cents: 1}
	})
}

func outboxKitOf[S, Row any](step func(S, Order) (S, Row, error)) *sim.OutboxStepKit[S, Order, Row] {
	return sim.ForOutboxStep(outbox.New(Order.id, step, outbox.Config{}), blindOrders())
}

type windowed[S, Row any] struct {
	State  S
	Recent fold.Recent[string, Row]
}

// recordKitOf wires the step of an outbox by hand, with a window that only a long history fills.
func recordKitOf[S, Row any](step func(S, Order) (S, Row, error)) *sim.StepKit[Order, string, windowed[S, Row], Row] {
	kit := sim.ForStep(Order.id, func(w windowed[S, Row], o Order) (windowed[S, Row], Row, bool) {
		if row, ok := w.Recent.Find(o.ID); ok {
			return w, row, false
		}
		state, row, err := step(w.State, o)
		if err != nil {
			return w, row, false
		}
		return windowed[S, Row]{state, w.Recent.Add(o.ID, row, 25)}, row, true
	})
	kit.Input = blindOrders()
	kit.Log = func(w windowed[S, Row]) []string { return w.Recent.IDs() }
	return kit
}

func kindOfOrder(o Order) string { return o.Kind }

func TestStepKitsReachAndReplayMistakes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("shrinks each failure twice")
	}

	twice := tillKit(outbox.New(Order.id, refundsTwice, outbox.Config{}))
	twiceByHand := recordKitOf(refundsTwice)
	twiceByHand.InputFor = func(w windowed[Till, Slip], slips []Slip) *rapid.Generator[Order] {
		return twice.InputFor(w.State, slips).Filter(func(o Order) bool { return o.ID != "" })
	}
	twiceByHand.Invariant = func(w windowed[Till, Slip], slips []Slip) error { return refundsAreCovered(w.State, slips) }

	old := outboxKitOf(func(till Till, _ Order) (Till, Slip, error) {
		return Till{Sales: till.Sales + 1}, Slip{Cents: 1 / (400 - till.Sales)}, nil
	})
	old.Length = 500
	forgetful := recordKitOf(ringUp)
	forgetful.Forgets = func(windowed[Till, Slip], string) bool { return false }

	tests := []struct {
		name, want string
		test       func(*testing.T)
	}{
		{"a ring", `in place.*state\[7\] was .*has 33 inputs.*25 earlier lines.*i33 is`, outboxKitOf(ringOf(32)).Test},
		{"a ring by hand", `in place.*body.State\[7\] was .*has 33 inputs`, recordKitOf(ringOf(32)).Test},
		{"a greater length", `nothing panics.*has 401 inputs`, old.Test},
		{"a window that must not fill", `stays in the record.*has 26 inputs`, forgetful.Test},
		{"two refunds", `paid for R-1.*i3 is [^\n]*"R-1"[^\n]*\s+To replay`, twice.Test},
		{"two refunds by hand", `paid for R-1.*Sales:1 `, twiceByHand.Test},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			report := regexp.MustCompile(`(?s)sim: law.*` + test.want)
			said, _ := failElsewhere(t, "-rapid.seed=1", "-rapid.checks=50")
			t.Log(said)
			if !report.MatchString(said) || strings.Contains(said, "flaky") || len(said) > 4000 {
				t.Fatalf("want a short report that matches %v", report)
			}

			seed := regexp.MustCompile(`-rapid.seed=\d+`).FindString(said)
			again, _ := failElsewhere(t, seed, "-rapid.checks=5")
			assert.Equal(t, report.FindString(again), report.FindString(said))
		})
	}
}

func TestAKindThatIsNeverAccepted(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kits many times")
	}

	kits := map[string]func(*testing.T, ...string){
		"outbox": func(t *testing.T, expected ...string) {
			kit := outboxKitOf(refundsTwice)
			kit.Kind, kit.ExpectRejected, kit.Length = kindOfOrder, expected, -1
			kit.Test(t)
		},
		"by hand": func(t *testing.T, expected ...string) {
			kit := recordKitOf(refundsTwice)
			kit.Kind, kit.ExpectRejected, kit.Length = kindOfOrder, expected, -1
			kit.Test(t)
		},
	}
	for name, test := range kits {
		t.Run(name+" expects it", func(t *testing.T) { test(t, "refund") })
		t.Run(name, func(t *testing.T) {
			mustFailWith(t, func(t *testing.T) {
				assert.Must(t, flag.Set("rapid.checks", "100"))
				test(t)
			}, `largest state has about \d\d+ bytes.*"refund": 0 accepted, \d\d+ rejected.*no input of the kind "refund".*"sale": \d\d+ accepted, 0 rejected, [1-9]`)
		})
	}
}

// Only a long history gets to where these steps forget an ID, or return an empty slice that is read back as nil.
func TestOldRecordsOfCorrectSteps(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("a pass takes all histories")
	}

	type tray struct {
		IDs []string `json:",omitempty"`
	}
	kit := recordKitOf(func(s tray, o Order) (tray, string, error) {
		if len(s.IDs) == 40 {
			return tray{[]string{}}, o.ID, nil
		}
		return tray{append(slices.Clip(s.IDs), o.ID)}, o.ID, nil
	})
	kit.Length = 60
	kit.Input = rapid.Map(rapid.IntRange(0, 200), func(n int) Order { return Order{ID: fmt.Sprint(n)} })
	kit.Codec = codec.JSON[windowed[tray, string]]()
	kit.Rows = sim.RowsOf(func(w windowed[tray, string]) iter.Seq2[string, string] { return sim.EachName(w.State.IDs) })
	kit.Invariant = func(_ windowed[tray, string], ids []string) error {
		if slices.Index(ids, ids[len(ids)-1]) != len(ids)-1 {
			return errors.New("an ID was applied twice")
		}
		return nil
	}
	kit.Test(t)
}
